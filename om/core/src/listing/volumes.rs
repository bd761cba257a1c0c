//! Lists volumes, and the buckets in a volume.

use tables::{ReadTables, StorageFault, Visit};
use types::VolumeName;

use super::{BucketPage, buckets_under};
use crate::changes::volume_name;
use crate::rows::VolumeRow;
use crate::tables::{BUCKET_NAMES, VOLUMES};

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct VolumePage {
    /// Volumes with their rows. `s3v` has no row.
    pub volumes: Vec<(VolumeName, Option<VolumeRow>)>,
    pub more: bool,
}

/// Lists the volumes that `is_wanted` accepts, sorted by name.
pub fn list_volumes(
    tables: &dyn ReadTables,
    prefix: &str,
    after: Option<&VolumeName>,
    limit: usize,
    is_wanted: &dyn Fn(&VolumeName, Option<&VolumeRow>) -> bool,
) -> Result<VolumePage, StorageFault> {
    let mut found = Vec::new();
    let after = after.map(VolumeName::as_str);
    let s3v = VolumeName::s3v_ref();
    if s3v.as_str().starts_with(prefix)
        && after.is_none_or(|after| after < s3v.as_str())
        && is_wanted(s3v, None)
    {
        found.push((s3v.clone(), None));
    }
    let from = after.unwrap_or_default().max(prefix).as_bytes();
    tables.scan(VOLUMES, from, &mut |key, value| {
        if !key.starts_with(prefix.as_bytes()) {
            return Ok(Visit::Stop);
        }
        let name = volume_name(key)?;
        let row: VolumeRow = tables::decode(value, VOLUMES.name)?;
        if after.is_none_or(|after| after < name.as_str()) && is_wanted(&name, Some(&row)) {
            found.push((name, Some(row)));
        }
        // Read past the limit to find out whether there are more volumes.
        Ok(if found.len() > limit + 1 { Visit::Stop } else { Visit::Next })
    })?;
    found.sort_by(|(left, _), (right, _)| left.cmp(right));
    let more = found.len() > limit;
    found.truncate(limit);
    Ok(VolumePage { volumes: found, more })
}

/// Lists all buckets in a volume, sorted by name.
pub fn list_volume_buckets(
    tables: &dyn ReadTables,
    volume: &VolumeName,
    prefix: &str,
    after: Option<&str>,
    limit: usize,
) -> Result<BucketPage, StorageFault> {
    let inside = [volume.as_str().as_bytes(), b"\0"].concat();
    buckets_under(tables, BUCKET_NAMES, &inside, prefix, after, limit)
}

#[cfg(test)]
mod tests {
    use om_types::Quota;

    use super::*;
    use crate::rows::UserId;
    use crate::testing::Namespace;
    use crate::{CreateBucket, CreateVolume};

    fn volume(name: &str) -> VolumeName {
        VolumeName::parse(name).expect("legal")
    }

    #[test]
    fn pages_of_volumes_contain_s3v_at_its_place() {
        let mut om = Namespace::with_users(["ada"]);
        for name in ["red", "s3a", "s3z", "zoo"] {
            let owner = UserId("ada".into());
            let (quota, now) = (Quota::default(), om.now());
            om.apply(CreateVolume { volume: volume(name), owner, quota, now }).expect("free");
        }
        let page = |prefix: &str, after: Option<&str>, limit| {
            let after = after.map(volume);
            let page = list_volumes(&om.tables, prefix, after.as_ref(), limit, &|_, _| true);
            let page = page.expect("memory");
            let names: Vec<String> =
                page.volumes.iter().map(|(name, _)| name.as_str().to_owned()).collect();
            (names.join(" "), page.more)
        };
        assert_eq!(page("", None, 10), ("red s3a s3v s3z zoo".into(), false));
        for (after, expected) in [
            (None, ("red", true)),
            (Some("red"), ("s3a", true)),
            (Some("s3a"), ("s3v", true)),
            (Some("s3v"), ("s3z", true)),
            (Some("s3z"), ("zoo", false)),
            (Some("zoo"), ("", false)),
        ] {
            assert_eq!(page("", after, 1), (expected.0.to_owned(), expected.1), "{after:?}");
        }
        assert_eq!(page("s3", None, 2), ("s3a s3v".into(), true));
        assert_eq!(page("s3", Some("s3v"), 2), ("s3z".into(), false));
    }

    #[test]
    fn the_buckets_of_a_volume_are_listed_regardless_of_their_owner() {
        let mut om = Namespace::with_users(["ada", "bob"]);
        let (owner, quota, now) = (UserId("ada".into()), Quota::default(), om.now());
        om.apply(CreateVolume { volume: volume("red"), owner, quota, now }).expect("free");
        for (owner, name, at) in
            [("bob", "two", "red"), ("ada", "one", "red"), ("ada", "one", "s3v")]
        {
            let bucket = CreateBucket { volume: volume(at), ..om.bucket(owner, name) };
            om.apply(bucket).expect("a new bucket");
        }
        let names = |prefix: &str, after, limit| {
            let page = list_volume_buckets(&om.tables, &volume("red"), prefix, after, limit);
            let page = page.expect("memory");
            let names: Vec<String> =
                page.buckets.iter().map(|bucket| bucket.name.as_str().to_owned()).collect();
            (names, page.more)
        };
        assert_eq!(names("", None, 10), (vec!["one".into(), "two".into()], false));
        assert_eq!(names("", None, 1), (vec!["one".into()], true));
        assert_eq!(names("", Some("one"), 1), (vec!["two".into()], false));
        assert_eq!(names("t", None, 1), (vec!["two".into()], false));
    }
}
