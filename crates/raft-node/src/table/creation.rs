//! Creates redb files atomically.

use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

/// Creates an empty database at `path`, unless a file with content exists there. The caller must
/// sync the directory.
///
/// redb writes its magic number last, and refuses a file that lacks it. The database therefore gets
/// its name only when it is complete. Otherwise, a crash would leave a file that looks damaged.
pub fn create_database(path: &Path) -> io::Result<()> {
    match fs::metadata(path) {
        Ok(found) if found.len() > 0 => return Ok(()),
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        Ok(_) | Err(_) => {}
    }
    let unfinished = path.with_added_extension("unfinished");
    let mut options = OpenOptions::new();
    let file = options.read(true).write(true).create(true).truncate(true).mode(0o600);
    let file = file.open(&unfinished)?;
    drop(redb::Builder::new().create_file(file).map_err(io::Error::other)?);
    fs::rename(unfinished, path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_interrupted_creation_is_repeated_but_a_damaged_file_is_kept() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("rows.redb");
        fs::write(dir.path().join("rows.redb.unfinished"), [0; 4096]).expect("written");
        create_database(&path).expect("created");
        redb::Database::open(&path).expect("a database");
        assert_eq!(fs::read_dir(dir.path()).expect("a directory").count(), 1);

        fs::write(&path, [0; 4096]).expect("written");
        create_database(&path).expect("nothing to do");
        assert_eq!(fs::read(&path).expect("a file"), [0; 4096]);
    }
}
