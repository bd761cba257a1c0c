//! Golden-file tests for the encoding of commands and rows. The fixtures contain the bytes that
//! logs and tables store. Never change an existing line, because existing logs would become
//! unreadable. Instead, give the new format a new number, and keep the old format.

mod accounting;
mod directories;
mod identities;
mod rows;
mod values;

use bucket_config::access::ObjectOwnership;
use bucket_config::tagging::Tag;
use bucket_config::{BucketAcl, BucketTags, ConfigKind, OwnershipControls};
use om_core::rows::*;
use om_core::*;
use types::*;

use rows::rows;
use values::*;

const COMMANDS: &str = include_str!("../../testdata/commands.hex");
const ROWS: &str = include_str!("../../testdata/rows.hex");

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn commands() -> Vec<Command> {
    let blocks = vec![CommittedBlock { block: block(), length: 10 }];
    vec![
        ReserveIds {}.into(),
        SetSealCheck { check: SealCheck { sealed: vec![1, 2] } }.into(),
        CreateBucket {
            volume: VolumeName::s3v(),
            name: BucketName::parse("photos").expect("legal"),
            owner: user(),
            location: Some("eu".into()),
            replication: Replication::Three,
            limit: 100,
            now: NOW,
            object_lock: None,
            acl: None,
            ownership: None,
            tags: None,
            layout: None,
        }
        .into(),
        DeleteBucket { bucket: BucketId(7) }.into(),
        PurgeBucket { bucket: BucketId(7), limit: 10, now: NOW }.into(),
        OpenSession { session: session(), blocks: vec![block()], encryption: None, storage: None }
            .into(),
        ExtendSession { session: session(), blocks: vec![block()], now: NOW }.into(),
        CloseSession { session: session(), now: NOW }.into(),
        ExpireSessions { objects: vec![ObjectId(1)], opened_before: Timestamp(2), now: NOW }.into(),
        CommitKey {
            replace_limit: None,
            origin: None,
            session: session(),
            key: key(),
            blocks: blocks.clone(),
            etag: etag(),
            checksum: object_checksum(),
            attributes: attributes(),
            storage_class: Some("STANDARD".into()),
            condition: WriteCondition::IfAbsent,
            owner: Some(user()),
            now: NOW,
            lock: None,
            acl: None,
            parent: None,
        }
        .into(),
        DeleteKey {
            origin: None,
            bucket: BucketId(7),
            deletion: deletion(),
            now: NOW,
            owner: None,
            replace_limit: None,
        }
        .into(),
        DeleteKeys {
            origin: None,
            bucket: BucketId(7),
            deletions: vec![deletion()],
            now: NOW,
            owner: None,
            certain: None,
            replace_limits: None,
        }
        .into(),
        CopyKey {
            replace_limit: None,
            origin: None,
            source: source(),
            bucket: BucketId(7),
            key: key(),
            attributes: CopyAttributes::Replace(attributes()),
            storage_class: None,
            condition: WriteCondition::IfNoneMatch(etag()),
            object: ObjectId(9),
            owner: None,
            max_size: 5 << 30,
            now: NOW,
            checksum: None,
            lock: None,
            tags: None,
            encryption: None,
            acl: None,
            replication: None,
            website_redirect: None,
        }
        .into(),
        RemoveReclaimed { rows: vec![ReclaimKey { freed: NOW, log: LogIndex(4), ordinal: 1 }] }
            .into(),
        CreateUpload {
            at: upload_at(),
            initiator: Some(user()),
            attributes: attributes(),
            storage_class: None,
            checksum: Some((ChecksumAlgorithm::Sha256, ChecksumType::FullObject)),
            now: NOW,
            lock: None,
            encryption: None,
            acl: None,
            owner: None,
            replication: None,
        }
        .into(),
        CommitPart {
            session: session(),
            at: upload_at(),
            part: part(),
            blocks,
            etag: etag(),
            checksum: Some(checksum()),
            now: NOW,
        }
        .into(),
        CopyPart {
            source: source(),
            range: Some(namespace::ByteRange::Span(1, 2)),
            at: upload_at(),
            part: part(),
            object: ObjectId(9),
            max_size: 5 << 30,
            now: NOW,
        }
        .into(),
        CompleteUpload {
            replace_limit: None,
            origin: None,
            at: upload_at(),
            parts: vec![CompletedPart { number: part(), etag: etag(), object: ObjectId(8) }],
            etag: etag(),
            checksum: object_checksum(),
            condition: WriteCondition::IfPresent,
            object: ObjectId(9),
            min_part_size: 5 << 20,
            max_size: 5 << 40,
            now: NOW,
        }
        .into(),
        AbortUpload { at: upload_at(), now: NOW }.into(),
        ForgetCompleted { completed_before: NOW, limit: 10 }.into(),
        EnsureUser {
            user: user(),
            display_name: "Ada".into(),
            email: Some("ada@example.com".into()),
            is_admin: true,
            pair: Some(pair()),
            now: NOW,
            origin: None,
            volume: None,
        }
        .into(),
        CreateSecret { user: user(), pair: pair(), now: NOW, rotates: None }.into(),
        RevokeSecret { user: user(), now: None, access_key: None }.into(),
        // Commands with fields that later releases added.
        CopyKey {
            replace_limit: None,
            origin: None,
            source: source(),
            bucket: BucketId(7),
            key: key(),
            attributes: CopyAttributes::Replace(attributes()),
            storage_class: None,
            condition: WriteCondition::IfNoneMatch(etag()),
            object: ObjectId(9),
            owner: None,
            max_size: 5 << 30,
            now: NOW,
            checksum: object_checksum(),
            lock: None,
            tags: None,
            encryption: None,
            acl: None,
            replication: None,
            website_redirect: None,
        }
        .into(),
        EnsureUser {
            user: user(),
            display_name: "Ada".into(),
            email: None,
            is_admin: false,
            pair: Some(pair()),
            now: NOW,
            origin: Some(AccessKeySource::Configuration),
            volume: None,
        }
        .into(),
        RevokeSecret { user: user(), now: Some(NOW), access_key: None }.into(),
        RevokeSecret { user: user(), now: Some(NOW), access_key: Some(AccessKeyId("AK".into())) }
            .into(),
        CreateSecret { user: user(), pair: pair(), now: NOW, rotates: Some(true) }.into(),
        SetVersioning { bucket: BucketId(7), status: VersioningStatus::Suspended }.into(),
        AppendKey {
            origin: None,
            session: session(),
            key: key(),
            base: AppendBase { object: ObjectId(9), etag: etag(), size: 10 },
            blocks: vec![CommittedBlock { block: block(), length: 10 }],
            etag: etag(),
            checksum: object_checksum(),
            part_checksum: Some(checksum()),
            condition: WriteCondition::IfPresent,
            max_size: 5 << 40,
            now: NOW,
        }
        .into(),
        RenameKey {
            replace_limit: None,
            origin: None,
            authorized: None,
            bucket: BucketId(7),
            source: key(),
            source_conditions: source().conditions,
            key: ObjectKey::parse("c").expect("legal"),
            condition: WriteCondition::IfAbsent,
            conditions: ReadConditions::default(),
            owner: Some(user()),
            now: NOW,
        }
        .into(),
        RenameOnce {
            rename: RenameKey {
                replace_limit: None,
                origin: None,
                authorized: None,
                bucket: BucketId(7),
                source: key(),
                source_conditions: ReadConditions::default(),
                key: ObjectKey::parse("c").expect("legal"),
                condition: WriteCondition::Always,
                conditions: ReadConditions::default(),
                owner: None,
                now: NOW,
            },
            parameters: [7; 16],
        }
        .into(),
        SetBucketLock {
            bucket: BucketId(7),
            default: Some(DefaultRetention {
                mode: RetentionMode::Compliance,
                period: RetentionPeriod::Years(2),
            }),
        }
        .into(),
        update(VersionChange::Tags(vec![("k".into(), "v".into())])),
        update(VersionChange::Retention(lock().retention, Bypass::Governance)),
        update(VersionChange::LegalHold(true)),
        DeleteKey {
            replace_limit: None,
            origin: None,
            bucket: BucketId(7),
            deletion: KeyDeletion {
                if_modified: Some(NOW),
                if_size: Some(10),
                bypass: Bypass::Governance,
                ..deletion()
            },
            now: NOW,
            owner: Some(user()),
        }
        .into(),
        CreateUpload {
            at: upload_at(),
            initiator: None,
            attributes: attributes(),
            storage_class: None,
            checksum: None,
            now: NOW,
            lock: Some(lock()),
            encryption: None,
            acl: None,
            owner: None,
            replication: None,
        }
        .into(),
        SetBucketConfig {
            bucket: BucketId(7),
            change: ConfigChange::Put(Box::new(tags())),
            now: NOW,
        }
        .into(),
        SetBucketConfig {
            bucket: BucketId(7),
            change: ConfigChange::Delete(ConfigKind::Tagging),
            now: NOW,
        }
        .into(),
        open_session(Some(SessionEncryption::Object(encryption())), vec![block()], None),
        open_session(Some(SessionEncryption::Part(Salt([6; 16]))), Vec::new(), None),
        copy_sealed_as(CopyScheme::Store),
        copy_sealed_as(CopyScheme::Kms {
            key: KmsKeyId("k".into()),
            context: Some("{}".into()),
            bucket_key: true,
        }),
        copy_sealed_as(CopyScheme::Customer(Some(ObjectId(5)))),
        CreateUpload {
            at: upload_at(),
            initiator: None,
            attributes: ObjectAttributes::default(),
            storage_class: None,
            checksum: None,
            now: NOW,
            lock: None,
            encryption: Some(encryption()),
            acl: None,
            owner: None,
            replication: None,
        }
        .into(),
        CreateKmsKey { id: KmsKeyId("k".into()), sealed: sealed_key(), now: NOW }.into(),
        change_kms_key(KmsKeyChange::Rotate(sealed_key())),
        change_kms_key(KmsKeyChange::State(KmsKeyState::Disabled)),
        CommitKey {
            replace_limit: None,
            origin: None,
            session: session(),
            key: key(),
            blocks: Vec::new(),
            etag: etag(),
            checksum: None,
            attributes: ObjectAttributes::default(),
            storage_class: None,
            condition: WriteCondition::Always,
            owner: None,
            now: NOW,
            lock: None,
            acl: Some(acl()),
            parent: None,
        }
        .into(),
        CopyKey {
            replace_limit: None,
            origin: None,
            source: source(),
            bucket: BucketId(7),
            key: key(),
            attributes: CopyAttributes::Source,
            storage_class: None,
            condition: WriteCondition::Always,
            object: ObjectId(9),
            owner: Some(user()),
            max_size: 5 << 30,
            now: NOW,
            checksum: None,
            lock: None,
            tags: None,
            encryption: None,
            acl: Some(acl()),
            replication: None,
            website_redirect: None,
        }
        .into(),
        CreateUpload {
            at: upload_at(),
            initiator: Some(user()),
            attributes: attributes(),
            storage_class: None,
            checksum: None,
            now: NOW,
            lock: None,
            encryption: None,
            acl: Some(acl()),
            owner: Some(UserId("bob".into())),
            replication: None,
        }
        .into(),
        CreateBucket {
            volume: VolumeName::s3v(),
            name: BucketName::parse("photos").expect("legal"),
            owner: user(),
            location: None,
            replication: Replication::Three,
            limit: 100,
            now: NOW,
            object_lock: None,
            acl: Some(acl()),
            ownership: Some(OwnershipControls { ownership: ObjectOwnership::BucketOwnerPreferred }),
            tags: None,
            layout: None,
        }
        .into(),
        update(VersionChange::Acl(Some(acl()))),
        update(VersionChange::Acl(None)),
        SetBucketConfig {
            bucket: BucketId(7),
            change: ConfigChange::Put(Box::new(policy())),
            now: NOW,
        }
        .into(),
        ExpireVersions {
            bucket: BucketId(7),
            rules: LogIndex(9),
            ends: version_ends(),
            now: NOW,
            certain: None,
        }
        .into(),
        open_session(None, vec![block()], Some(storage())),
        open_session(
            Some(SessionEncryption::Append { object: ObjectId(9), salt: Salt([6; 16]) }),
            Vec::new(),
            None,
        ),
        MoveVersions { bucket: BucketId(7), rules: LogIndex(9), moves: version_moves(), now: None }
            .into(),
        MoveBytes {
            session: session(),
            rules: LogIndex(9),
            planned: version_moves().remove(0),
            object: ObjectId(9),
            blocks: vec![CommittedBlock { block: block(), length: 10 }],
            now: NOW,
        }
        .into(),
        CopyKey {
            replace_limit: None,
            origin: None,
            source: source(),
            bucket: BucketId(7),
            key: key(),
            attributes: CopyAttributes::Source,
            storage_class: Some("COLD".into()),
            condition: WriteCondition::Always,
            object: ObjectId(9),
            owner: None,
            max_size: 5 << 30,
            now: NOW,
            checksum: None,
            lock: None,
            tags: None,
            encryption: None,
            acl: None,
            replication: Some(Replication::One),
            website_redirect: Some("/x".into()),
        }
        .into(),
        CreateUpload {
            at: upload_at(),
            initiator: None,
            attributes: ObjectAttributes::default(),
            storage_class: Some("COLD".into()),
            checksum: None,
            now: NOW,
            lock: None,
            encryption: None,
            acl: None,
            owner: None,
            replication: Some(Replication::One),
        }
        .into(),
        DeleteKey {
            bucket: BucketId(7),
            deletion: deletion(),
            now: NOW,
            owner: None,
            origin: Some(origin()),
            replace_limit: None,
        }
        .into(),
        SettleEvents {
            destination: "hook".into(),
            delivered: vec![Sequence(1)],
            dead: vec![undeliverable()],
            now: NOW,
        }
        .into(),
        ReviveEvents { destination: "hook".into(), max: 10, now: NOW }.into(),
        MoveVersions {
            bucket: BucketId(7),
            rules: LogIndex(9),
            moves: version_moves(),
            now: Some(NOW),
        }
        .into(),
        CreateBucket {
            volume: VolumeName::s3v(),
            name: BucketName::parse("photos").expect("legal"),
            owner: user(),
            location: None,
            replication: Replication::Three,
            limit: 100,
            now: NOW,
            object_lock: None,
            acl: None,
            ownership: None,
            tags: Some(BucketTags::new(vec![Tag { key: "a".into(), value: "b".into() }])),
            layout: None,
        }
        .into(),
        RecordTime { recorded: RecordedTime { time: NOW, steady: SteadyTime(5), boot: 6 } }.into(),
        DeleteKeys {
            origin: None,
            bucket: BucketId(7),
            deletions: Vec::new(),
            now: NOW,
            owner: None,
            certain: Some(NOW),
            replace_limits: None,
        }
        .into(),
        ExpireVersions {
            bucket: BucketId(7),
            rules: LogIndex(9),
            ends: Vec::new(),
            now: NOW,
            certain: Some(NOW),
        }
        .into(),
    ]
}

fn all_commands() -> Vec<Command> {
    let mut all = commands();
    all.extend(identities::commands());
    all.extend(limited(&all));
    all.extend(directories::commands());
    all.extend(all.iter().find_map(directories::with_parent));
    all.extend(all.iter().find_map(as_inline));
    all
}

/// Turns a commit into one with inline data. Returns `None` for other commands.
fn as_inline(command: &Command) -> Option<Command> {
    let Command::CommitKey(commit) = command.clone() else { return None };
    let commit = CommitKey { blocks: Vec::new(), ..commit };
    Some(CommitInline { commit, data: InlineData("hi".into()), last_index: LogIndex(9) }.into())
}

#[test]
fn commands_encode_to_the_bytes_in_logs() {
    let lines: Vec<String> = all_commands()
        .iter()
        .map(|command| format!("{} {}", command.name(), hex(&::tables::encode(command))))
        .collect();
    assert_eq!(lines, COMMANDS.lines().collect::<Vec<_>>());
}

fn decode(line: &str) -> Command {
    let digits = line.split(' ').nth(1).expect("a name and digits");
    let bytes: Vec<u8> = (0..digits.len())
        .step_by(2)
        .map(|at| u8::from_str_radix(&digits[at..at + 2], 16).expect("hexadecimal"))
        .collect();
    ::tables::decode::<Command>(&bytes, "command").expect("a command of an earlier release")
}

#[test]
fn commands_in_logs_decode() {
    assert_eq!(COMMANDS.lines().map(decode).collect::<Vec<_>>(), all_commands());
}

#[test]
fn a_copy_with_a_removed_field_decodes() {
    let earlier = "CopyKey \
        82181b818e840763612f62f683818250abababababababababababababababab02f6010763612f62820080f6820\
        08009f61b00000001400000001b0000018bcfe56801f6f6f682820080f5";
    let now = COMMANDS.lines().nth(42).expect("the same copy");
    assert_eq!(decode(earlier), decode(now));
}

#[test]
fn rows_encode_to_the_bytes_in_tables() {
    let lines: Vec<String> = rows()
        .iter()
        .chain(&identities::rows())
        .map(|(name, bytes)| format!("{name} {}", hex(bytes)))
        .collect();
    assert_eq!(lines, ROWS.lines().collect::<Vec<_>>());
}
