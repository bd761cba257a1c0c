//! Commands and rows for volumes, quotas and usage.

use om_types::{QuotaExceeded, QuotaScope, QuotaUnit};

use super::*;

const BYTES: &str = include_str!("../../testdata/accounting.hex");

fn quota() -> Quota {
    Quota { bytes: Some(1 << 40), objects: None }
}

fn usage() -> Usage {
    Usage { bytes: 1 << 33, objects: 3 }
}

fn red() -> VolumeName {
    VolumeName::parse("red").expect("legal")
}

fn commands() -> Vec<Command> {
    vec![
        CreateVolume { volume: red(), owner: user(), quota: quota(), now: NOW }.into(),
        DeleteVolume { volume: red() }.into(),
        SetVolume { volume: red(), owner: Some(user()), quota: Some(quota()) }.into(),
        SetBucketQuota { bucket: BucketId(7), quota: quota() }.into(),
        CountUsage { limit: 1_000 }.into(),
    ]
}

fn values() -> Vec<(&'static str, Vec<u8>)> {
    let position = CountPosition { table: 5, key: vec![0, 1, 2] };
    let bucket = BucketUsageRow { volume: red(), usage: usage(), quota: quota(), counting: None };
    let counting = BucketUsageRow { counting: Some(position), ..bucket.clone() };
    let volume = VolumeUsageRow { usage: usage(), quota: quota(), granted: 9 };
    let exceeded = QuotaExceeded {
        scope: QuotaScope::Volume,
        unit: QuotaUnit::Objects,
        limit: 10,
        used: 9,
        added: 2,
    };
    vec![
        ("bucket-usage", ::tables::encode(&bucket)),
        ("bucket-usage", ::tables::encode(&counting)),
        ("volume-usage", ::tables::encode(&volume)),
        ("rejection", ::tables::encode(&CommitKeyRejected::QuotaExceeded(exceeded))),
        ("rejection", ::tables::encode(&VolumeRejected::QuotaTooSmall)),
    ]
}

#[test]
fn commands_and_rows_of_accounting_keep_their_bytes() {
    let mut lines: Vec<String> = commands()
        .iter()
        .map(|command| format!("{} {}", command.name(), hex(&::tables::encode(command))))
        .collect();
    lines.extend(values().iter().map(|(name, bytes)| format!("{name} {}", hex(bytes))));
    assert_eq!(lines.join("\n"), BYTES.trim_end());
}

#[test]
fn commands_of_accounting_in_logs_decode() {
    let commands = commands();
    let stored: Vec<Command> = BYTES.lines().take(commands.len()).map(decode).collect();
    assert_eq!(stored, commands);
}
