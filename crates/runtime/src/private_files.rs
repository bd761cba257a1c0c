//! Small files that only their owner can read, such as secrets.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;

/// Reads a secret from a file. Refuses a file that other users can read, because the secret may
/// have leaked.
///
/// A file owned by root may be readable by its group if this process runs as another user, because
/// Kubernetes mounts secrets this way.
pub fn read_secret(path: &Path) -> io::Result<Vec<u8>> {
    let mut file = File::open(path)?;
    let metadata = file.metadata()?;
    let mode = metadata.permissions().mode() & 0o777;
    let is_mounted = metadata.uid() == 0 && fs::metadata("/proc/self")?.uid() != 0;
    let forbidden = if is_mounted { 0o037 } else { 0o077 };
    if mode & forbidden != 0 {
        let why = format!(
            "{} is readable by others (mode {mode:o}): replace the secret and set the file's mode \
             to 0600",
            path.display()
        );
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, why));
    }
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Writes a file durably: writes and syncs a temporary file, renames it, and syncs the directory.
pub fn write_durably(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let folder = path.parent().unwrap_or(Path::new("."));
    let beside = path.with_extension("new");
    let mut file =
        OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&beside)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(&beside, path)?;
    File::open(folder)?.sync_all()
}

/// Creates a directory that only this user can access. The mode of an existing directory is not
/// changed.
pub fn private_folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}
