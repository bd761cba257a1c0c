//! `trioxide repair …`: tools that repair the data of a stopped process. Without `--yes` they only
//! report what they would do.

use std::fmt::Write;
use std::path::Path;
use std::process::ExitCode;

use crate::process::Failed;
use server_cli::args::RepairTool;

pub(crate) fn run(tool: &RepairTool) -> ExitCode {
    let outcome = match tool {
        RepairTool::Wal { dir, yes, accept_loss } => wal(dir, *yes, *accept_loss),
        RepairTool::Index { disk, yes } => index(disk, *yes),
        RepairTool::Disk { disk, yes } => new_disk(disk, *yes),
    };
    match outcome {
        Ok(text) => {
            println!("{}", text.trim_end());
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("trioxide: {error}");
            ExitCode::FAILURE
        }
    }
}

fn wal(dir: &Path, yes: bool, accept_loss: bool) -> Result<String, Failed> {
    let mut found = raft_node::repair_wal(dir, false)?;
    let is_damaged = !found.damages.is_empty();
    if yes
        && is_damaged
        && !accept_loss
        && let Some(why) = why_not_cut(dir)?
    {
        return Err(why.into());
    }
    if yes && (is_damaged || accept_loss) {
        found = raft_node::repair_wal(dir, true)?;
    }
    let mut text = String::new();
    for (file, offset, what) in &found.damages {
        writeln!(text, "damage in {} at byte {offset}: {what}", file.display())?;
    }
    for (group, last) in &found.groups {
        writeln!(text, "{group} ends at entry {last}")?;
    }
    for (group, last) in &found.missing {
        let votes = if accept_loss {
            "will resume voting without them"
        } else {
            "will not vote until the leader has resent them"
        };
        writeln!(
            text,
            "{group} lost entries up to {last} that this member had acknowledged; the member \
             {votes}"
        )?;
    }
    match &found.kept_in {
        Some(kept) => {
            writeln!(text, "the log was truncated; the removed part is kept in {}", kept.display())?
        }
        None if is_damaged => writeln!(
            text,
            "nothing was changed; add --yes to truncate the log at the first damaged entry"
        )?,
        None => writeln!(text, "no damage was found")?,
    }
    Ok(text)
}

/// If the log belongs to a cluster member, returns advice on what to do instead of truncating it.
/// After a truncation, the member would still vote under its old id, and could help elect a leader
/// that lacks acknowledged writes.
fn why_not_cut(dir: &Path) -> Result<Option<String>, Failed> {
    let dir = std::fs::canonicalize(dir)?;
    let Some(data) = dir.parent().filter(|data| data.join("pki").exists()) else { return Ok(None) };
    let (log, folder) = (dir.display(), data.display());
    // Only OM and SCM members have a `member` file.
    let instead = if data.join("member").exists() {
        format!(
            "Delete everything in {folder}, then restart this member. It will resync from the \
             other members"
        )
    } else {
        format!(
            "Move {log} away, then restart the datanode. It will keep its blocks and fetch any \
             that are missing"
        )
    };
    Ok(Some(format!(
        "{log} belongs to a member of a cluster, which must not run with an incomplete log. \
         {instead}. Use --accept-loss only if there are no other members, or too few to elect a \
         leader. Log entries that exist only on this member will be lost"
    )))
}

/// Rebuilds the index from the container files, which contain everything that the index needs.
/// Changes nothing without `--yes`.
fn index(disk: &Path, yes: bool) -> Result<String, Failed> {
    if !yes {
        return Ok(format!(
            "{}: nothing was changed; add --yes to rebuild the index from the container files",
            disk.display()
        ));
    }
    let rebuilt = datanode::rebuild_index(disk)?;
    let mut text = String::new();
    writeln!(
        text,
        "{} containers, {} blocks, {} bytes, {} pipelines",
        rebuilt.containers, rebuilt.blocks, rebuilt.bytes, rebuilt.pipelines
    )?;
    for container in &rebuilt.lacking {
        writeln!(
            text,
            "{container} has damaged records, so blocks may be missing; a cluster restores them \
             from other replicas"
        )?;
    }
    for path in &rebuilt.unreadable {
        writeln!(text, "ignored a file with an unreadable header: {}", path.display())?;
    }
    Ok(text)
}

/// Initializes an empty directory as a new disk. This requires operator confirmation, because an
/// unmounted disk also looks like an empty directory.
fn new_disk(disk: &Path, yes: bool) -> Result<String, Failed> {
    if !yes {
        return Ok(format!(
            "{}: nothing was changed; add --yes to use this directory as a new, empty disk",
            disk.display()
        ));
    }
    datanode::prepare_disk(disk, &runtime::SystemEntropy)?;
    Ok(format!(
        "{}: initialized as a new, empty disk; it will be used at the next start",
        disk.display()
    ))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::FileExt;
    use std::sync::Arc;
    use std::time::Duration;

    use raft_node::{HostConfig, NoPeers, RaftHost};
    use rpc::PeerRole;
    use runtime::Shutdown;

    use super::*;

    /// Overwrites the entries of a log with zeros.
    fn damage(dir: &Path) {
        for entry in std::fs::read_dir(dir).expect("a directory") {
            let path = entry.expect("an entry").path();
            if path.extension().is_some_and(|extension| extension == "seg") {
                let file = std::fs::OpenOptions::new().write(true).open(path).expect("opens");
                file.write_all_at(&[0; 4096], 4096).expect("writes");
            }
        }
    }

    #[tokio::test]
    async fn the_log_of_a_cluster_member_is_cut_off_only_with_accept_loss() {
        let data = tempfile::tempdir().expect("a directory");
        let dir = data.path().join("raft");
        let shutdown = Shutdown::default();
        let config = HostConfig::new(&dir, PeerRole::Om);
        drop(RaftHost::open(config, Arc::new(NoPeers), shutdown.clone()).await.expect("opens"));
        shutdown.start();
        assert!(shutdown.drained(Duration::from_secs(10)).await);
        assert!(wal(&dir, true, false).expect("looks").contains("no damage"));

        damage(&dir);
        assert!(wal(&dir, false, false).expect("looks").contains("nothing was changed"));
        std::fs::create_dir(data.path().join("pki")).expect("made");
        let refused = |accept_loss| {
            wal(&dir, true, accept_loss).expect_err("a member of a cluster").to_string()
        };
        assert!(refused(false).contains("Move"), "{}", refused(false));
        std::fs::write(data.path().join("member"), b"").expect("made");
        assert!(refused(false).contains("Delete everything"), "{}", refused(false));
        assert!(wal(&dir, true, true).expect("repairs").contains("the log was truncated"));
        assert!(wal(&dir, false, false).expect("looks").contains("no damage"));
    }
}
