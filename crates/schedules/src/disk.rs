//! Model of a file on Linux, which replaces the datanode's `DataFile`.

use std::io;
use std::path::Path;

use parking_lot::Mutex;

#[derive(Debug, Default)]
pub(crate) struct DataFile(Mutex<Pages>);

#[derive(Debug, Default)]
struct Pages {
    dirty: Vec<u32>,
    durable: Vec<u32>,
    /// Page that the disk cannot store.
    bad: Option<u32>,
    /// Whether a writeback has failed, and no sync has reported it yet.
    has_error: bool,
}

impl DataFile {
    pub(crate) fn with_bad_page(bad: u32) -> Self {
        Self(Mutex::new(Pages { bad: Some(bad), ..Pages::default() }))
    }

    pub(crate) fn write(&self, page: u32) {
        self.0.lock().dirty.push(page);
    }

    pub(crate) fn is_durable(&self, page: u32) -> bool {
        self.0.lock().durable.contains(&page)
    }

    pub(crate) fn is_unsynced(&self) -> bool {
        !self.0.lock().dirty.is_empty()
    }

    /// Writes the dirty pages back, and then looks for an error. A page that could not be written
    /// counts as clean, and only one sync reports the error.
    pub(crate) fn sync(&self) -> io::Result<()> {
        let mut pages = self.0.lock();
        for page in std::mem::take(&mut pages.dirty) {
            if pages.bad == Some(page) {
                pages.has_error = true;
            } else {
                pages.durable.push(page);
            }
        }
        drop(pages);
        let has_error = std::mem::take(&mut self.0.lock().has_error);
        if has_error { Err(io::Error::other("writeback failed")) } else { Ok(()) }
    }
}

pub(crate) fn is_too_many_files(_: &io::Error) -> bool {
    false
}

pub(crate) fn sync_parent(_: &Path) -> io::Result<()> {
    Ok(())
}
