//! Converts the namespace to JSON for the change feed and for snapshots. Field names are stable.
//!
//! An item and its deletion are identified by the same fields: `type`, and then `name` for a
//! volume, `id` for a bucket, or `bucket` and `key` for a key. In file system buckets, `parent` and
//! `name` replace `key`, so renaming a directory changes only the directory's own item.

use gateway_core::dates::format_iso8601;
use om_api::{BucketLayout, ItemId, KeyPlace, NamespaceChange, NamespaceItem, Versioning};
use serde_json::{Value, json};

use super::view;

/// Converts a change to JSON, including its log index.
pub(super) fn change(index: u64, change: &NamespaceChange) -> Value {
    match change {
        NamespaceChange::Put(put) => json!({"index": index, "put": item(put)}),
        NamespaceChange::Delete(id) => json!({"index": index, "delete": identity(id)}),
    }
}

fn identity(id: &ItemId) -> Value {
    match id {
        ItemId::Volume(name) => json!({"type": "volume", "name": name.as_str()}),
        ItemId::Bucket(id) => json!({"type": "bucket", "id": id.to_string()}),
        ItemId::Key(at) => key(at),
    }
}

fn key(at: &KeyPlace) -> Value {
    match at.parent {
        None => json!({"type": "key", "bucket": at.bucket.to_string(), "key": at.name}),
        Some(parent) => json!({
            "type": "key", "bucket": at.bucket.to_string(), "parent": parent.to_string(),
            "name": at.name,
        }),
    }
}

pub(super) fn item(item: &NamespaceItem) -> Value {
    let mut shown = identity(&item.id());
    let fields = match item {
        NamespaceItem::Volume(volume) => json!({
            "owner": volume.owner.as_ref().map(|owner| &owner.0),
            "created": volume.created.map(format_iso8601),
            "quota": view::limits(&volume.quota),
        }),
        NamespaceItem::Bucket(bucket) => json!({
            "volume": bucket.volume.as_str(), "name": bucket.name.as_str(),
            "owner": bucket.owner.0, "created": format_iso8601(bucket.created),
            "layout": match bucket.layout {
                BucketLayout::ObjectStore => "object-store",
                BucketLayout::FileSystem => "file-system",
            },
            "versioning": match bucket.versioning {
                Versioning::Unversioned => "off",
                Versioning::Enabled => "enabled",
                Versioning::Suspended => "suspended",
            },
            "quota": view::limits(&bucket.quota),
        }),
        NamespaceItem::Key(key) => json!({
            "object": key.object.to_string(), "size": key.size, "etag": key.etag.to_string(),
            "modified": format_iso8601(key.modified), "owner": key.owner.0,
            "version": key.version.to_string(),
            "storage_class": key.storage_class.as_deref().unwrap_or("STANDARD"),
        }),
    };
    if let (Value::Object(shown), Value::Object(fields)) = (&mut shown, fields) {
        shown.extend(fields);
    }
    shown
}

#[cfg(test)]
mod tests {
    use om_api::{KeyItem, UserId};
    use types::{BucketId, ETag, Md5, ObjectId, Timestamp, VersionId};

    use super::*;

    #[test]
    fn an_item_contains_the_fields_that_identify_it() {
        for parent in [None, Some(ObjectId(0))] {
            let at = KeyPlace { bucket: BucketId(7), parent, name: "cat".to_owned() };
            let put = NamespaceItem::Key(KeyItem {
                at: at.clone(),
                object: ObjectId(9),
                size: 5,
                etag: ETag::whole(Md5([0xab; 16])),
                modified: Timestamp(1_700_000_000_000),
                owner: UserId("ada".into()),
                version: VersionId::NULL,
                storage_class: None,
            });
            let (deleted, shown) = (identity(&ItemId::Key(at)), item(&put));
            let fields = deleted.as_object().expect("an object");
            assert!(fields.iter().all(|(name, value)| shown[name] == *value), "{shown}");
            assert_eq!((&shown["size"], &shown["version"]), (&json!(5), &json!("null")));
        }
    }
}
