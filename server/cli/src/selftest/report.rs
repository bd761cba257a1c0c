//! Self-test findings and report formatting.

use std::fmt::Write;
use std::path::Path;

use serde_json::{Value, json};

/// Result of one check, with any recommended action.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Finding {
    pub(super) level: Level,
    topic: &'static str,
    text: String,
    /// Suggested fix, or `None` if no action is needed.
    advice: Option<String>,
}

/// Severity of a finding, in report order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Level {
    /// Stored objects can be lost, or the server cannot run.
    Problem,
    /// This machine could not be tested completely.
    Untested,
    /// The setup is suboptimal, but stored objects are safe.
    Warning,
    Ok,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// No problem was found, and the machine has survived a power failure.
    Kept,
    /// No problem was found, but the power failure test has not been completed.
    Unproven,
    Broken,
}

impl Finding {
    pub(super) fn ok(topic: &'static str, text: impl Into<String>) -> Self {
        Self { level: Level::Ok, topic, text: text.into(), advice: None }
    }

    pub(super) fn warning(
        topic: &'static str,
        text: impl Into<String>,
        advice: impl Into<String>,
    ) -> Self {
        Self { level: Level::Warning, topic, text: text.into(), advice: Some(advice.into()) }
    }

    pub(super) fn untested(
        topic: &'static str,
        text: impl Into<String>,
        advice: impl Into<String>,
    ) -> Self {
        Self { level: Level::Untested, ..Self::warning(topic, text, advice) }
    }

    pub(super) fn problem(
        topic: &'static str,
        text: impl Into<String>,
        advice: impl Into<String>,
    ) -> Self {
        Self { level: Level::Problem, ..Self::warning(topic, text, advice) }
    }

    fn to_json(&self) -> Value {
        json!({
            "result": self.level.name(),
            "check": self.topic,
            "text": self.text,
            "advice": self.advice,
        })
    }
}

impl Level {
    fn name(self) -> &'static str {
        match self {
            Self::Problem => "problem",
            Self::Untested => "untested",
            Self::Warning => "warning",
            Self::Ok => "ok",
        }
    }
}

impl Verdict {
    pub(super) fn from_findings(findings: &[Finding]) -> Self {
        let has = |level| findings.iter().any(|finding| finding.level == level);
        if has(Level::Problem) {
            Self::Broken
        } else if has(Level::Untested) {
            Self::Unproven
        } else {
            Self::Kept
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Kept => "kept",
            Self::Unproven => "unproven",
            Self::Broken => "broken",
        }
    }

    fn sentence(self) -> &'static str {
        match self {
            Self::Kept => {
                "This machine keeps Trioxide's promise: stored objects survive a power failure."
            }
            Self::Unproven => {
                "No problem was found. Only a real power failure can show whether this machine \
                 keeps Trioxide's promise that stored objects survive it."
            }
            Self::Broken => {
                "This machine does not keep Trioxide's promise that stored objects survive a power \
                 failure. Solve the problems below before you store data on it."
            }
        }
    }
}

const COLUMNS: usize = 96;

/// Returns the human-readable report, most important findings first.
pub(super) fn page(folder: &Path, findings: &[Finding]) -> String {
    let mut page = format!("Self-test of {}\n\n", folder.display());
    wrap(&mut page, "", Verdict::from_findings(findings).sentence());
    page.push('\n');
    for finding in sorted(findings) {
        let label = match finding.level {
            Level::Ok => "ok".to_owned(),
            level => level.name().to_uppercase(),
        };
        wrap(&mut page, &format!("{label:9} "), &format!("{}: {}", finding.topic, finding.text));
        if let Some(advice) = &finding.advice {
            wrap(&mut page, &format!("{:9} → ", ""), advice);
        }
    }
    page
}

pub(super) fn document(folder: &Path, findings: &[Finding], measured: &Value) -> Value {
    json!({
        "directory": folder,
        "verdict": Verdict::from_findings(findings).name(),
        "findings": sorted(findings).into_iter().map(Finding::to_json).collect::<Vec<_>>(),
        "measured": measured,
    })
}

fn sorted(findings: &[Finding]) -> Vec<&Finding> {
    let mut sorted: Vec<&Finding> = findings.iter().collect();
    sorted.sort_by_key(|finding| finding.level);
    sorted
}

/// Appends the text, wrapped to `COLUMNS`. `label` begins the first line, and the following lines
/// are indented by its length.
fn wrap(page: &mut String, label: &str, text: &str) {
    let indent = " ".repeat(label.chars().count());
    let mut line = label.to_owned();
    let mut is_empty = true;
    for word in text.split(' ') {
        if !is_empty && line.chars().count() + 1 + word.chars().count() > COLUMNS {
            let _ = writeln!(page, "{line}");
            line.clone_from(&indent);
            is_empty = true;
        }
        if !is_empty {
            line.push(' ');
        }
        line.push_str(word);
        is_empty = false;
    }
    let _ = writeln!(page, "{line}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_problem_breaks_the_promise_and_one_untested_check_leaves_it_unproven() {
        let ok = Finding::ok("a", "works");
        let warning = Finding::warning("b", "is slow", "wait");
        let untested = Finding::untested("c", "is unknown", "test it");
        let problem = Finding::problem("d", "fails", "repair it");
        let verdict = Verdict::from_findings;
        assert_eq!(verdict(&[ok.clone(), warning.clone()]), Verdict::Kept);
        assert_eq!(verdict(&[ok.clone(), untested.clone(), warning.clone()]), Verdict::Unproven);
        assert_eq!(verdict(&[ok, untested, problem, warning]), Verdict::Broken);
    }

    #[test]
    fn the_page_starts_with_the_problems_and_wraps_long_lines() {
        let findings = [
            Finding::ok("clock", "works"),
            Finding::problem("disk", "it is broken ".repeat(20).trim_end(), "buy another one"),
        ];
        let page = page(Path::new("/data"), &findings);
        let lines: Vec<&str> = page.lines().collect();
        assert!(lines.iter().all(|line| line.chars().count() <= COLUMNS), "{page}");
        let problem = lines.iter().position(|line| line.starts_with("PROBLEM   disk: it is"));
        let ok = lines.iter().position(|line| *line == "ok        clock: works");
        assert!(problem.is_some() && problem < ok, "{page}");
        assert!(lines.contains(&"          → buy another one"), "{page}");
    }
}
