//! Saves the files of a simulated disk, and restores them in another run.

use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt;

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};

use super::disk::{self, DiskId};

/// Size of the pieces into which files are split. Pieces that contain only zeros are not saved.
const PIECE: usize = 64;

#[derive(Debug, Encode, Decode)]
pub(crate) struct Image(#[n(0)] Vec<SparseFile>);

#[derive(Debug, Encode, Decode)]
struct SparseFile {
    /// Path relative to the root of the disk.
    #[n(0)]
    path: String,
    #[n(1)]
    length: u64,
    /// Offsets and contents.
    #[n(2)]
    pieces: Vec<(u64, ByteVec)>,
}

impl Image {
    pub(crate) fn from_disk(disk: DiskId) -> io::Result<Self> {
        disk::with(disk, |disk, _| {
            let paths = disk::files(&disk.root)?;
            let save = |path: std::path::PathBuf| {
                let content = disk.content_at(&path)?;
                let mut bytes = vec![0; content.length() as usize];
                content.read(&mut bytes, 0);
                let pieces = (0..).step_by(PIECE).zip(bytes.chunks(PIECE));
                let pieces = pieces.filter(|(_, piece)| !disk::is_zero(piece));
                let path = path.strip_prefix(&disk.root).map_err(io::Error::other)?;
                Ok(SparseFile {
                    path: path.display().to_string(),
                    length: bytes.len() as u64,
                    pieces: pieces.map(|(at, piece)| (at, piece.to_vec().into())).collect(),
                })
            };
            paths.into_iter().map(save).collect::<io::Result<_>>().map(Self)
        })
    }

    /// Writes the files to an empty disk, where they count as synced.
    pub(crate) fn restore(&self, disk: DiskId) -> io::Result<()> {
        disk::with(disk, |disk, _| {
            for SparseFile { path, length, pieces } in &self.0 {
                let path = disk.root.join(path);
                fs::create_dir_all(path.parent().unwrap_or(&disk.root))?;
                OpenOptions::new().write(true).create_new(true).mode(0o600).open(&path)?;
                let inode = disk.created(&path)?;
                let content = disk.content(inode)?;
                content.set_length(*length)?;
                pieces.iter().try_for_each(|(at, piece)| content.write(piece, *at))?;
            }
            disk.sync_all()
        })
    }
}
