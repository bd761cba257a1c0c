//! Ozone's native ACLs: text format, storage and inheritance.
//!
//! Entries use the text format of Ozone's command line: `user:tom:rwlc[ACCESS]`. A new key inherits
//! from the longest matching prefix that has default entries, or else from its bucket. A new bucket
//! inherits from its volume. Entries are copied at creation, so later changes to the ACL of a
//! prefix, bucket or volume do not affect existing keys and buckets.

use std::collections::BTreeMap;

use tables::{ReadTables, StorageFault, Visit};
use types::{BucketId, ObjectKey, VolumeName};

use crate::rows::{
    self, BucketRow, NativeAcl, NativeRights, NativeScope, UserId, bucket_key, prefix_acl_key,
    volume_acl_key,
};
use crate::tables::{PREFIXES, VOLUME_ACLS};

/// Maximum number of entries in an ACL.
pub const MAX_NATIVE_ENTRIES: usize = 64;
/// Maximum number of prefixes per bucket that can have an ACL.
pub const MAX_ACL_PREFIXES: usize = 1_000;

/// Letter and name of each right.
const RIGHTS: [(char, &str, NativeRights); 7] = [
    ('r', "READ", NativeRights::READ),
    ('w', "WRITE", NativeRights::WRITE),
    ('c', "CREATE", NativeRights::CREATE),
    ('l', "LIST", NativeRights::LIST),
    ('d', "DELETE", NativeRights::DELETE),
    ('x', "READ_ACL", NativeRights::READ_ACL),
    ('y', "WRITE_ACL", NativeRights::WRITE_ACL),
];

/// An entry parsed from text, with its grantee name not yet resolved.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ParsedEntry<'t> {
    pub grantee: ParsedGrantee<'t>,
    pub rights: NativeRights,
    pub scope: NativeScope,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ParsedGrantee<'t> {
    User(&'t str),
    Group(&'t str),
    World,
    Anonymous,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MalformedEntry {
    #[error("expected user|group|world|anonymous:name:rights[ACCESS|DEFAULT]")]
    Form,
    #[error("`user` and `group` require a name; `world` and `anonymous` do not accept one")]
    Name,
    #[error("unknown right {0:?}: use r w c l d x y, a for all or n for none")]
    Right(char),
}

impl<'t> ParsedEntry<'t> {
    /// Parses an entry. Its name may contain colons, as ARNs do.
    pub fn parse(text: &'t str) -> Result<Self, MalformedEntry> {
        let (kind, rest) = text.split_once(':').ok_or(MalformedEntry::Form)?;
        let (name, rights) = rest.rsplit_once(':').ok_or(MalformedEntry::Form)?;
        let (letters, scope) = match rights.split_once('[') {
            None => (rights, NativeScope::Access),
            Some((letters, "ACCESS]")) => (letters, NativeScope::Access),
            Some((letters, "DEFAULT]")) => (letters, NativeScope::Default),
            Some(_) => return Err(MalformedEntry::Form),
        };
        let grantee = match kind.to_ascii_lowercase().as_str() {
            "user" if !name.is_empty() => ParsedGrantee::User(name),
            "group" if !name.is_empty() => ParsedGrantee::Group(name),
            "world" if matches!(name, "" | "WORLD") => ParsedGrantee::World,
            "anonymous" if matches!(name, "" | "ANONYMOUS") => ParsedGrantee::Anonymous,
            "user" | "group" | "world" | "anonymous" => return Err(MalformedEntry::Name),
            _ => return Err(MalformedEntry::Form),
        };
        if letters.is_empty() {
            return Err(MalformedEntry::Form);
        }
        let of_letter = |letter: char| match letter {
            'a' => Ok(NativeRights::ALL),
            'n' => Ok(NativeRights::NONE),
            _ => {
                let known = RIGHTS.iter().find(|(known, ..)| *known == letter);
                known.map(|(.., right)| *right).ok_or(MalformedEntry::Right(letter))
            }
        };
        let rights = letters
            .chars()
            .try_fold(NativeRights::NONE, |rights, letter| Ok(rights.and(of_letter(letter)?)))?;
        Ok(Self { grantee, rights, scope })
    }
}

/// Returns the names of the rights.
pub fn rights_names(rights: NativeRights) -> Vec<&'static str> {
    match rights {
        NativeRights::NONE => vec!["NONE"],
        NativeRights::ALL => vec!["ALL"],
        _ => RIGHTS
            .iter()
            .filter(|(.., right)| rights.includes(*right))
            .map(|(_, name, _)| *name)
            .collect(),
    }
}

pub fn of_volume(
    tables: &dyn ReadTables,
    volume: &VolumeName,
) -> Result<Option<NativeAcl>, StorageFault> {
    rows::get(tables, VOLUME_ACLS, &volume_acl_key(volume))
}

/// Returns the ACL set on this exact prefix. The empty prefix stands for the bucket itself.
pub fn of_prefix(
    tables: &dyn ReadTables,
    bucket: &BucketRow,
    prefix: &str,
) -> Result<Option<NativeAcl>, StorageFault> {
    if bucket.native_acls.is_none() {
        return Ok(None);
    }
    rows::get(tables, PREFIXES, &prefix_acl_key(bucket.id, prefix))
}

/// Returns all prefix ACLs in a bucket. The empty prefix stands for the bucket itself.
pub fn of_prefixes(
    tables: &dyn ReadTables,
    bucket: BucketId,
) -> Result<BTreeMap<Vec<u8>, NativeAcl>, StorageFault> {
    let inside = bucket_key(bucket);
    let mut acls = BTreeMap::new();
    tables.scan(PREFIXES, &inside, &mut |key, value| {
        let Some(prefix) = key.strip_prefix(inside.as_slice()) else { return Ok(Visit::Stop) };
        acls.insert(prefix.to_vec(), tables::decode(value, PREFIXES.name)?);
        Ok(Visit::Next)
    })?;
    Ok(acls)
}

/// Returns the ACL that a new object inherits. An object that belongs to another account inherits
/// nothing, because the bucket's owner cannot grant access to it.
pub(crate) fn inherited(
    tables: &dyn ReadTables,
    bucket: &BucketRow,
    key: &ObjectKey,
    owner: &UserId,
) -> Result<Option<NativeAcl>, StorageFault> {
    if bucket.native_acls.is_none() || *owner != bucket.owner {
        return Ok(None);
    }
    let key = key.as_str();
    let above = key.rmatch_indices('/').map(|(at, _)| &key[..=at]).chain([""]);
    for prefix in above {
        if let Some(acl) = of_prefix(tables, bucket, prefix)?.and_then(|acl| acl.inheritable()) {
            return Ok(Some(acl));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_parse_in_the_format_of_ozone() {
        let rwlc = NativeRights::READ
            .and(NativeRights::WRITE)
            .and(NativeRights::LIST)
            .and(NativeRights::CREATE);
        let tom = ParsedEntry {
            grantee: ParsedGrantee::User("tom"),
            rights: rwlc,
            scope: NativeScope::Access,
        };
        assert_eq!(ParsedEntry::parse("user:tom:rwlc"), Ok(tom));
        assert_eq!(ParsedEntry::parse("USER:tom:rwlc[ACCESS]"), Ok(tom));
        assert_eq!(
            ParsedEntry::parse("user:tom:crwl[DEFAULT]"),
            Ok(ParsedEntry { scope: NativeScope::Default, ..tom })
        );
        let arn = "arn:aws:iam::123456789012:group/staff";
        let staff = ParsedEntry {
            grantee: ParsedGrantee::Group(arn),
            rights: NativeRights::ALL,
            scope: NativeScope::Access,
        };
        let text = format!("group:{arn}:a");
        assert_eq!(ParsedEntry::parse(&text), Ok(staff));
        for (text, grantee) in [
            ("world::n", ParsedGrantee::World),
            ("world:WORLD:n", ParsedGrantee::World),
            ("anonymous::n", ParsedGrantee::Anonymous),
            ("anonymous:ANONYMOUS:n", ParsedGrantee::Anonymous),
        ] {
            assert_eq!(
                ParsedEntry::parse(text),
                Ok(ParsedEntry { grantee, rights: NativeRights::NONE, scope: NativeScope::Access }),
                "{text}"
            );
        }
    }

    #[test]
    fn malformed_entries_are_rejected() {
        for text in [
            "",
            "user",
            "user:tom",
            "role:tom:r",
            "user:tom:",
            "user:tom:r[",
            "user:tom:r[OTHER]",
            "user:tom:r[ACCESS",
        ] {
            assert_eq!(ParsedEntry::parse(text), Err(MalformedEntry::Form), "{text}");
        }
        for text in ["user::r", "group::r", "world:tom:r", "anonymous:WORLD:r"] {
            assert_eq!(ParsedEntry::parse(text), Err(MalformedEntry::Name), "{text}");
        }
        assert_eq!(ParsedEntry::parse("user:tom:rz"), Err(MalformedEntry::Right('z')));
    }

    #[test]
    fn rights_are_shown_by_their_names() {
        assert_eq!(
            rights_names(NativeRights::READ.and(NativeRights::WRITE_ACL)),
            ["READ", "WRITE_ACL"]
        );
        assert_eq!(
            (rights_names(NativeRights::ALL), rights_names(NativeRights::NONE)),
            (vec!["ALL"], vec!["NONE"])
        );
        assert_eq!(
            RIGHTS.iter().fold(NativeRights::NONE, |all, (.., right)| all.and(*right)),
            NativeRights::ALL
        );
    }
}
