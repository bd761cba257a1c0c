//! Pagination shared by the three key listing operations.

use std::sync::Arc;

use gateway_core::S3Error;
use gateway_core::listing::{ListScope, PageStart};
use gateway_core::xml::{Listed, ListedObject, Owner};
use om_api::{BucketPurpose, DisplayUser, KeyPage, KeySummary, ListEntry, ListKeys, ListStart};
use rpc::CallError;
use types::BucketPath;

use super::attributes::owner;
use super::head_bucket::get_bucket;
use crate::context::OpContext;
use crate::rejections::call_failed;

/// A listing page and the cursor for the next page.
pub(super) struct Page {
    pub(super) listed: Listed<ListedObject>,
    /// Last key or common prefix of the page. `None` if the page is the last one.
    pub(super) last: Option<String>,
    pub(super) next: Option<PageStart>,
}

pub(super) async fn list(
    cx: &OpContext,
    bucket: &BucketPath,
    scope: &ListScope,
    start: PageStart,
) -> Result<Page, S3Error> {
    if scope.max_keys == 0 {
        // A limit of 0 returns an empty last page, so only check that the bucket exists.
        get_bucket(cx, bucket, BucketPurpose::Head).await?;
        return Ok(Page { listed: Listed::default(), last: None, next: None });
    }
    let request = ListKeys {
        by: cx.by(),
        bucket: bucket.clone(),
        prefix: scope.prefix.clone(),
        delimiter: scope.delimiter.clone(),
        start: match start {
            PageStart::Beginning => ListStart::Beginning,
            PageStart::After(text) => ListStart::After(text),
            PageStart::At(text) => ListStart::At(text),
        },
        limit: scope.max_keys,
        directories: false,
    };
    match cx.om().list_keys(cx.call(), request).await {
        Ok(page) => {
            cx.log(|details| details.needed_acl = page.needed_acl);
            Ok(to_page(page))
        }
        Err(CallError::Rejected(why)) => Err(cx.refused(why, bucket)),
        Err(failure) => Err(call_failed(&failure)),
    }
}

fn to_page(page: KeyPage) -> Page {
    metrics::histogram!("gateway_list_seeks").record(page.seeks as f64);
    let next = page.next.and_then(|next| match next {
        ListStart::Beginning => None,
        ListStart::After(text) => Some(PageStart::After(text)),
        ListStart::At(text) => Some(PageStart::At(text)),
    });
    let last = page.entries.last().filter(|_| next.is_some()).map(|entry| match entry {
        ListEntry::Key(key) => key.key.as_str().to_owned(),
        ListEntry::CommonPrefix(prefix) => prefix.clone(),
    });
    let mut listed =
        Listed { entries: Vec::with_capacity(page.entries.len()), common_prefixes: Vec::new() };
    let mut owners = Owners::default();
    for entry in page.entries {
        match entry {
            ListEntry::Key(key) => listed.entries.push(to_object(key, &mut owners)),
            ListEntry::CommonPrefix(prefix) => listed.common_prefixes.push(prefix),
        }
    }
    Page { listed, last, next }
}

/// Converts the owners in a listing. Consecutive objects with the same owner share one value.
#[derive(Default)]
pub(super) struct Owners(Option<Arc<Owner>>);

impl Owners {
    fn get(&mut self, user: &DisplayUser) -> Arc<Owner> {
        self.0.take_if(|last| last.id != user.id.0);
        Arc::clone(self.0.get_or_insert_with(|| Arc::new(owner(user))))
    }
}

pub(super) fn to_object(key: KeySummary, owners: &mut Owners) -> ListedObject {
    ListedObject {
        key: key.key,
        last_modified: key.last_modified,
        etag: key.etag,
        size: key.size,
        owner: Some(owners.get(&key.owner)),
        checksum: key.checksum,
        storage_class: key.storage_class,
    }
}

#[cfg(test)]
mod tests {
    use om_api::UserId;

    use super::*;

    #[test]
    fn each_object_keeps_its_own_owner() {
        let mut owners = Owners::default();
        for id in ["ada", "ada", "bob", "ada"] {
            let user = DisplayUser { id: UserId(id.to_owned()), display_name: id.to_uppercase() };
            assert_eq!(*owners.get(&user), owner(&user));
        }
    }
}
