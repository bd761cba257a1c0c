//! The data directory's secret files and lock file.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

pub(crate) use runtime::{private_folder, read_secret, write_durably};

/// Reads a 32-byte secret, generating it on first start.
pub(crate) fn secret(path: &Path, entropy: &dyn runtime::Entropy) -> io::Result<[u8; 32]> {
    match read_secret(path) {
        Ok(bytes) => {
            bytes.try_into().map_err(|_| io::Error::other(format!("{} is damaged", path.display())))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let mut secret = [0; 32];
            entropy.fill(&mut secret);
            write_durably(path, &secret)?;
            Ok(secret)
        }
        Err(error) => Err(error),
    }
}

/// Locks a data directory for this process. Two processes in one directory would corrupt each
/// other's data.
pub(crate) fn lock(data: &Path) -> io::Result<File> {
    private_folder(data)?;
    let file = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(false)
        .mode(0o600)
        .open(data.join("lock"))?;
    file.try_lock().map_err(|error| match error {
        fs::TryLockError::WouldBlock => {
            io::Error::other(format!("{} is in use by another process", data.display()))
        }
        fs::TryLockError::Error(error) => error,
    })?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;
    use runtime::SeededEntropy;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn a_secret_is_kept_and_refused_once_others_can_read_it() {
        let folder = tempfile::tempdir().expect("a directory");
        let path = folder.path().join("secret");
        let made = secret(&path, &SeededEntropy::new(1)).expect("made");
        assert_eq!(secret(&path, &SeededEntropy::new(2)).expect("kept"), made);
        for mode in [0o640, 0o604, 0o610] {
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).expect("ours");
            let refused = secret(&path, &SeededEntropy::new(2)).expect_err("open to others");
            assert!(refused.to_string().contains(&format!("mode {mode:o}")), "{refused}");
        }
    }
}
