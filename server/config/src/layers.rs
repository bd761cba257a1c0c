//! Builds a [`Config`] from the configuration file and the environment variables that override it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde::Deserialize;
use toml::{Table, Value};

use super::variables::{self, Notice};
use super::{Config, DesiredState, Reading};

#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    #[error("reading {}: {source}", path.display())]
    Read { path: PathBuf, source: std::io::Error },
    #[error("{whence}: {problem}")]
    Invalid { whence: String, problem: String },
    #[error("the setting `{0}` is missing: {1}")]
    Missing(&'static str, &'static str),
}

/// Settings that environment variables can override: `TRIOXIDE_GATEWAY_S3_ADDR` sets
/// `gateway.s3_addr`. Lists and tables come only from the file, except for [`variables::BUCKETS`].
const FROM_ENVIRONMENT: &[&str] = &[
    "data",
    "data_must_exist",
    "memory",
    "node",
    "join_token",
    "join_token_file",
    "root.access_key",
    "root.secret_key",
    "gateway.s3_addr",
    "gateway.tls.cert_file",
    "gateway.tls.key_file",
    "gateway.website_addr",
    "gateway.region",
    "gateway.sigv2",
    "gateway.sse_c_over_http",
    "gateway.max_connections",
    "gateway.max_connections_per_address",
    "gateway.keep_alive",
    "gateway.idle_timeout",
    "gateway.access_log_roll",
    "gateway.access_log_names",
    "ozone.rpc_addr",
    "ozone.service_id",
    "ozone.data_addr",
    "ozone.data_host",
    "ozone.tls.cert_file",
    "ozone.tls.key_file",
    "ozone.ca_file",
    "admin.addr",
    "admin.tls.cert_file",
    "admin.tls.key_file",
    "console.addr",
    "console.tls.cert_file",
    "console.tls.key_file",
    "console.hosts",
    "console.s3_url",
    "console.oidc_client",
    "console.oidc_role",
    "admin.metrics_token",
    "om.session_lifetime",
    "om.delete_grace",
    "om.block_size",
    "om.lifecycle_every",
    "om.move_small_objects",
    "om.lifecycle_day",
    "om.trust_clock_after",
    "om.accounts_as_users",
    "om.token_renew_interval",
    "om.token_max_lifetime",
    "om.bucket_layout",
    "om.change_feed",
    "om.max_inline_size",
    "om.max_inline_objects",
    "scm.container_size",
    "scm.heartbeat",
    "scm.stale_after",
    "scm.dead_after",
    "datanode.rpc_addr",
    "datanode.data_addr",
    "datanode.host",
    "datanode.rack",
    "datanode.reserve",
    "datanode.scrub_rate",
    "datanode.scrub_round",
    "raft.log_entries",
    "raft.keep_entries",
    "raft.lease_reads",
    "kms.default_key",
    "log.format",
    "log.level",
    "log.audit",
];

/// Environment variable that holds the entire configuration as TOML, for containers that do not
/// mount a file.
const DOCUMENT: &str = "TRIOXIDE_CONFIG_TOML";

/// Environment variables that override only a setting's default. The container image uses them to
/// listen on all interfaces without overriding the operator's configuration file or MinIO's default
/// port.
const DEFAULTS: [(&str, &str); 2] = [
    ("TRIOXIDE_DEFAULT_S3_ADDR", "gateway.s3_addr"),
    ("TRIOXIDE_DEFAULT_CONSOLE_ADDR", "console.addr"),
];

/// Other environment variables that the command line reads. They are not settings.
const OTHER_VARIABLES: &[&str] = &["TRIOXIDE_CONFIG", "TRIOXIDE_ENDPOINT", "TRIOXIDE_CA_FILE"];

pub(super) fn load(
    file: Option<&Path>,
    environment: impl Iterator<Item = (String, String)>,
    check_roles: impl FnOnce(&Config) -> Result<(), String>,
) -> Result<Config, LoadError> {
    let mut secrets = BTreeSet::new();
    let mut environment: BTreeMap<String, String> =
        environment.filter(|(name, _)| name.starts_with("TRIOXIDE_")).collect();
    let document = document(file, environment.remove(DOCUMENT))?;
    let defaults = DEFAULTS.map(|(variable, key)| (variable, key, environment.remove(variable)));
    let mut table = match &document {
        Some((whence, text)) => {
            let parsed: Table = text.parse().map_err(|error| invalid(whence.clone(), &error))?;
            // Validate the file before applying overrides, so that its errors can include the file
            // name.
            let alone = Config::deserialize(parsed.clone())
                .map_err(|error| invalid(whence.clone(), &error))?;
            secrets = alone.secret_variables();
            parsed
        }
        None => Table::new(),
    };
    let (mut from_environment, mut notices) = (BTreeSet::new(), Vec::new());
    for (variable, text) in environment {
        if OTHER_VARIABLES.contains(&variable.as_str()) || secrets.contains(&variable) {
            continue;
        }
        if variable == variables::BUCKETS {
            variables::add_buckets(&mut table, &text);
            Config::deserialize(table.clone()).map_err(|error| invalid(variable, &error))?;
            continue;
        }
        let Some(key) = FROM_ENVIRONMENT.iter().find(|key| variable_of(key) == variable) else {
            if !variables::is_from_kubernetes(&variable, &text) {
                notices.push(unknown(variable));
            }
            continue;
        };
        set_from_text(&mut table, key, text).map_err(|error| invalid(variable, &error))?;
        from_environment.insert(*key);
    }
    let whence = document.map_or_else(|| "configuration".to_owned(), |(whence, _)| whence);
    let configured = FROM_ENVIRONMENT.iter().copied().filter(|key| is_set(&table, key)).collect();
    for (variable, key, text) in defaults {
        if let Some(text) = text.filter(|_| !is_set(&table, key)) {
            set_from_text(&mut table, key, text)
                .map_err(|error| invalid(variable.to_owned(), &error))?;
        }
    }
    let mut config = Config::deserialize(table).map_err(|error| invalid(whence.clone(), &error))?;
    config.configured = configured;
    (config.from_environment, config.notices) = (from_environment, notices);
    // Validate the settings before opening any files, because a failed startup can leave files
    // behind.
    let refused = |problem: String| LoadError::Invalid { whence: whence.clone(), problem };
    DesiredState::from_config(&config, Reading::Later)
        .map_err(|error| refused(error.to_string()))?;
    check_roles(&config).map_err(refused)?;
    Ok(config)
}

pub(super) fn variable_of(key: &str) -> String {
    format!("TRIOXIDE_{}", key.replace('.', "_").to_uppercase())
}

/// Returns the configuration text, from a file or an environment variable, and the source's name
/// for error messages.
fn document(
    file: Option<&Path>,
    variable: Option<String>,
) -> Result<Option<(String, String)>, LoadError> {
    match (file, variable) {
        (None, variable) => Ok(variable.map(|text| (DOCUMENT.to_owned(), text))),
        (Some(path), None) => {
            let text = std::fs::read_to_string(path)
                .map_err(|source| LoadError::Read { path: path.to_owned(), source })?;
            Ok(Some((path.display().to_string(), text)))
        }
        (Some(path), Some(_)) => {
            let problem = format!("the configuration is already in {}", path.display());
            Err(LoadError::Invalid { whence: DOCUMENT.to_owned(), problem })
        }
    }
}

/// Sets a value from an environment variable. If the setting does not accept a string, parses the
/// value as a number or a boolean.
fn set_from_text(table: &mut Table, key: &str, text: String) -> Result<(), toml::de::Error> {
    let scalar = match text.as_str() {
        "true" => Some(Value::Boolean(true)),
        "false" => Some(Value::Boolean(false)),
        _ => text.parse::<i64>().ok().map(Value::Integer),
    };
    set(table, key, Value::String(text));
    match (Config::deserialize(table.clone()), scalar) {
        (Err(_), Some(scalar)) => {
            set(table, key, scalar);
            Config::deserialize(table.clone()).map(drop)
        }
        (checked, _) => checked.map(drop),
    }
}

fn set(table: &mut Table, key: &str, value: Value) {
    match key.split_once('.') {
        None => {
            table.insert(key.to_owned(), value);
        }
        Some((section, rest)) => {
            let section = table.entry(section).or_insert_with(|| Value::Table(Table::new()));
            if let Value::Table(section) = section {
                set(section, rest, value);
            }
        }
    }
}

fn is_set(table: &Table, key: &str) -> bool {
    match key.split_once('.') {
        None => table.contains_key(key),
        Some((section, rest)) => {
            let section = table.get(section).and_then(Value::as_table);
            section.is_some_and(|section| is_set(section, rest))
        }
    }
}

fn unknown(name: String) -> Notice {
    let others = [variables::BUCKETS, DOCUMENT].map(str::to_owned);
    let names: Vec<String> =
        FROM_ENVIRONMENT.iter().map(|key| variable_of(key)).chain(others).collect();
    let similar = nearest(&name, names.iter().map(String::as_str)).map(str::to_owned);
    Notice::UnknownVariable { name, similar }
}

fn invalid(whence: String, error: &toml::de::Error) -> LoadError {
    let mut problem = error.to_string().trim_end().to_owned();
    let message = error.message();
    let names: Vec<&str> = message.split('`').skip(1).step_by(2).collect();
    if let (true, [wrong, right @ ..]) = (message.starts_with("unknown field"), names.as_slice())
        && let Some(name) = nearest(wrong, right.iter().copied())
    {
        problem.push_str(&format!("\ndid you mean `{name}`?"));
    }
    LoadError::Invalid { whence, problem }
}

/// Returns the closest match for `wrong`, or `None` if no name is close enough.
fn nearest<'a>(wrong: &str, names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let (distance, name) = names.map(|name| (strsim::levenshtein(wrong, name), name)).min()?;
    (distance <= wrong.len().max(3) / 3 + 1).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::super::Size;
    use super::*;
    use std::io::Write;

    fn load_text(text: &str, environment: &[(&str, &str)]) -> Result<Config, LoadError> {
        let mut file = tempfile::NamedTempFile::new().expect("a temporary file");
        file.write_all(text.as_bytes()).expect("written");
        let environment = environment.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned()));
        load(Some(file.path()), environment, |_| Ok(()))
    }

    #[test]
    fn the_environment_overrides_the_file() {
        let config = load_text(
            "[gateway]\ns3_addr = \"127.0.0.1:1\"\nregion = \"a\"",
            &[
                ("TRIOXIDE_GATEWAY_REGION", "b"),
                ("TRIOXIDE_GATEWAY_MAX_CONNECTIONS", "7"),
                ("HOME", "/"),
            ],
        )
        .expect("good");
        assert_eq!(config.gateway.s3_addr.port(), 1);
        assert_eq!(config.gateway.region, "b");
        assert_eq!(config.gateway.max_connections, Some(7));
        assert!(!config.gateway.sigv2);
        assert!(load_text("", &[("TRIOXIDE_GATEWAY_SIGV2", "true")]).expect("good").gateway.sigv2);
    }

    #[test]
    fn settings_with_their_default_value_count_as_configured() {
        let config = load_text(
            "[gateway]\nregion = \"us-east-1\"\ntls = { cert_file = \"a\", key_file = \"b\" }",
            &[("TRIOXIDE_GATEWAY_S3_ADDR", "127.0.0.1:9878")],
        )
        .expect("good");
        for key in ["gateway.region", "gateway.s3_addr", "gateway.tls.cert_file"] {
            assert!(config.is_configured(key), "{key}");
        }
        for key in ["data", "gateway.sigv2", "admin.tls.cert_file"] {
            assert!(!config.is_configured(key), "{key}");
        }
    }

    #[test]
    fn the_endpoints_of_a_datanode_have_its_host_and_the_ports_of_its_listeners() {
        let endpoint = |text: &str| {
            let datanode = load_text(&format!("[datanode]\n{text}"), &[]).expect("good").datanode;
            datanode.endpoint(datanode.data_addr).0
        };
        assert_eq!(endpoint(""), "127.0.0.1:9882");
        assert_eq!(endpoint("data_addr = \"[::1]:7\""), "[::1]:7");
        assert_eq!(endpoint("host = \"dn1.example\""), "dn1.example:9882");
        assert_eq!(endpoint("host = \"10.0.0.1\""), "10.0.0.1:9882");
        for host in ["2001:db8::1", "[2001:db8::1]"] {
            assert_eq!(endpoint(&format!("host = \"{host}\"")), "[2001:db8::1]:9882");
        }
    }

    #[test]
    fn kms_key_names_are_checked() {
        let config = load_text(
            "[kms]\nkeys = [\"a\", \"arn:aws:kms:eu:1:key/b\"]\ndefault_key = \"a\"",
            &[],
        )
        .expect("good");
        assert_eq!((config.kms.keys.len(), config.kms.default_key.as_deref()), (2, Some("a")));
        for wrong in ["keys = [\"a b\"]", "default_key = \"\""] {
            let error =
                load_text(&format!("[kms]\n{wrong}"), &[]).expect_err("refused").to_string();
            assert!(error.contains("is not a valid key name"), "{error}");
        }
    }

    #[test]
    fn a_storage_class_sets_its_replication() {
        let config =
            load_text("[storage_classes]\nSTANDARD_IA = \"default\"\nONEZONE_IA = \"one\"", &[])
                .expect("good");
        assert_eq!(
            config.storage_classes.get("ONEZONE_IA"),
            Some(&super::super::ClassReplication::One)
        );
        let error =
            load_text("[storage_classes]\nCOLD = \"tape\"", &[]).expect_err("refused").to_string();
        assert!(error.contains("unknown variant `tape`"), "{error}");
    }

    #[test]
    fn a_misspelled_setting_is_refused_with_a_suggestion() {
        let error =
            load_text("[gateway]\ns3_adr = \"127.0.0.1:1\"", &[]).expect_err("refused").to_string();
        assert!(error.contains("did you mean `s3_addr`?"), "{error}");
    }

    #[test]
    fn an_unknown_variable_is_ignored_with_a_notice() {
        let notices = |environment: &[(&str, &str)]| {
            let config = load_text("", environment).expect("only a notice");
            config.notices.iter().map(ToString::to_string).collect::<Vec<_>>()
        };
        assert_eq!(
            notices(&[("TRIOXIDE_GATEWAY_REGIO", "b"), ("TRIOXIDE_GATEWAY_REGION", "b")]),
            ["ignoring the environment variable TRIOXIDE_GATEWAY_REGIO: no such setting; did \
                 you mean TRIOXIDE_GATEWAY_REGION?"]
        );
        assert_eq!(
            notices(&[("TRIOXIDE_SOMETHING_ELSE_ENTIRELY", "b")]),
            ["ignoring the environment variable TRIOXIDE_SOMETHING_ELSE_ENTIRELY: no such \
                 setting"]
        );
        assert_eq!(notices(&[("TRIOXIDE_PORT", "tcp://10.96.0.7:9878")]), Vec::<String>::new());
    }

    #[test]
    fn buckets_of_the_environment_are_added_to_those_of_the_file() {
        let buckets = |text: &str, list: &str| {
            let config = load_text(text, &[("TRIOXIDE_BUCKETS", list)])
                .map_err(|error| error.to_string())?;
            let buckets = config.bucket.into_iter();
            Ok::<_, String>(
                buckets.map(|bucket| (bucket.name, bucket.access.is_some())).collect::<Vec<_>>(),
            )
        };
        let file = "[[bucket]]\nname = \"first\"";
        assert_eq!(
            buckets(file, "logs, 2026:public-read,"),
            Ok(vec![
                ("first".to_owned(), false),
                ("logs".to_owned(), false),
                ("2026".to_owned(), true)
            ])
        );
        assert_eq!(buckets("", ""), Ok(Vec::new()));
        for (text, list, problem) in [
            ("", "logs:public", "unknown variant `public`, expected `public-read`"),
            ("", "Logs", "\"Logs\": not a valid bucket name"),
            (file, "first:public-read", "\"first\" is configured twice, with different access"),
        ] {
            let error = buckets(text, list).expect_err("refused");
            assert!(error.contains(problem), "{error}");
        }
    }

    #[test]
    fn a_key_pair_in_the_environment_may_have_only_digits() {
        let config = load_text(
            "",
            &[
                ("TRIOXIDE_ROOT_ACCESS_KEY", "12345"),
                ("TRIOXIDE_ROOT_SECRET_KEY", "0012345678"),
                ("TRIOXIDE_MEMORY", "1000000000"),
            ],
        )
        .expect("good");
        assert_eq!(config.root.access_key.as_deref(), Some("12345"));
        assert_eq!(config.root.secret_key.as_deref(), Some("0012345678"));
        assert_eq!(config.memory, Some(Size(1_000_000_000)));
        let error = load_text("", &[("TRIOXIDE_GATEWAY_MAX_CONNECTIONS", "many")])
            .expect_err("refused")
            .to_string();
        assert!(error.starts_with("TRIOXIDE_GATEWAY_MAX_CONNECTIONS: invalid type"), "{error}");
    }

    #[test]
    fn the_whole_file_can_be_an_environment_variable() {
        let load_variable = |file: Option<&Path>, text: &str| {
            let environment = [
                (DOCUMENT, text),
                ("TRIOXIDE_ADA_SECRET", "long-enough"),
                ("TRIOXIDE_GATEWAY_REGION", "b"),
            ];
            let environment = environment.map(|(k, v)| (k.to_owned(), v.to_owned()));
            load(file, environment.into_iter(), |_| Ok(()))
        };
        let text = "[gateway]\nregion = \"a\"\n[[user]]\nid = \"ada\"\naccess_key = \"ADAKEY\"\n\
                    secret_key_env = \"TRIOXIDE_ADA_SECRET\"";
        let config = load_variable(None, text).expect("good");
        assert_eq!((config.gateway.region.as_str(), config.user[0].id.as_str()), ("b", "ada"));
        assert!(config.notices.is_empty(), "{:?}", config.notices);
        let error = load_variable(None, "[gatway]").expect_err("refused").to_string();
        assert!(error.starts_with("TRIOXIDE_CONFIG_TOML: "), "{error}");
        let file = tempfile::NamedTempFile::new().expect("a temporary file");
        let error = load_variable(Some(file.path()), text).expect_err("refused").to_string();
        assert!(error.contains("the configuration is already in"), "{error}");
    }

    #[test]
    fn a_missing_half_of_the_root_key_pair_is_named_as_it_would_be_set() {
        let error = load_text("", &[("TRIOXIDE_ROOT_ACCESS_KEY", "ROOTKEY")])
            .expect_err("refused")
            .to_string();
        assert!(
            error.contains("TRIOXIDE_ROOT_ACCESS_KEY is set, but TRIOXIDE_ROOT_SECRET_KEY is not"),
            "{error}"
        );
        let error = load_text("[root]\nsecret_key = \"long-enough\"", &[])
            .expect_err("refused")
            .to_string();
        assert!(error.contains("root.secret_key is set, but root.access_key is not"), "{error}");
    }

    #[test]
    fn users_and_buckets_are_checked_before_anything_is_opened() {
        let ada = "[[user]]\nid = \"ada\"\naccess_key = \"ADAKEY\"\nsecret_key = \"long-enough\"\n\
            email = \"a@b.c\"\n";
        let user = |rest: &str| format!("{ada}[[user]]\n{rest}");
        for (text, wording) in [
            (
                user("id = \"bob\"\naccess_key = \"ADAKEY\"\nsecret_key = \"long-enough\""),
                "same access key",
            ),
            (user("id = \"bob\"\nemail = \"A@B.C\""), "same e-mail address"),
            (user("id = \"ada\""), "configured twice"),
            (user("id = \"bob\"\naccess_key = \"BOBKEY\""), "one of them is missing"),
            (
                user("id = \"bob\"\naccess_key = \"BOBKEY\"\nsecret_key = \"with a space\""),
                "none of them a space",
            ),
            (user("id = \"bob\"\naccess_key = \"BOBKEY\"\nsecret_key = \"short\""), "8 to 256"),
            (user("id = \"root\""), "root.access_key"),
            (
                "[root]\naccess_key = \"R\"\nsecret_key = \"long-enough\"".into(),
                "the administrator's key pair",
            ),
            (
                format!("[root]\naccess_key = \"ADAKEY\"\nsecret_key = \"long-enough\"\n{ada}"),
                "\"root\" and \"ada\"",
            ),
            ("[[bucket]]\nname = \"Bad_Name\"".into(), "\"Bad_Name\": not a valid bucket name"),
            (
                "[[bucket]]\nname = \"one\"\n[[bucket]]\nname = \"one\"\nowner = \"ada\"".into(),
                "different owners",
            ),
        ] {
            let error = load_text(&text, &[]).expect_err("refused").to_string();
            assert!(error.contains(wording), "{text}: {error}");
        }
    }

    #[test]
    fn identities_are_grouped_by_account_and_checked_without_reading_their_files() {
        let text = r#"
            [[iam.policy]]
            name = "reads"
            document = '{"Version": "2012-10-17", "Statement": []}'
            [[iam.group]]
            account = "ada"
            name = "staff"
            policies = ["reads"]
            inline = { own = "nowhere.json" }
            [[iam.user]]
            account = "ada"
            name = "carol"
            groups = ["staff"]
            access_key = "CAROLKEY"
            secret_key_env = "TRIOXIDE_CAROL_SECRET"
            [[iam.role]]
            name = "backup"
            trust = "trust.json"
            max_session = "2h"
        "#;
        let config = load_text(text, &[("TRIOXIDE_CAROL_SECRET", "long-enough")]).expect("good");
        let wanted = DesiredState::from_config(&config, Reading::Later).expect("no file is read");
        let accounts: Vec<&str> =
            wanted.identities.iter().map(|of| of.account.0.as_str()).collect();
        assert_eq!(accounts, ["ada", "root"]);
        assert_eq!(wanted.identities[0].users[0].groups, ["staff"]);
        assert_eq!(wanted.identities[1].roles[0].max_session, Some(7200));
        let wording = DesiredState::from_config(&config, Reading::Now)
            .expect_err("there is no such file")
            .to_string();
        assert!(
            wording.starts_with("iam.group \"staff\": inline.own: reading nowhere.json"),
            "{wording}"
        );
        for (text, wording) in [
            (
                "[[iam.user]]\nname = \"c\"\naccess_key = \"CKEY\"",
                "iam.user \"c\": access_key and secret_key must be set together",
            ),
            (
                "[[iam.user]]\nname = \"c\"\naccess_key = \"CKEY\"\nsecret_key = \"short\"",
                "iam.user \"c\": invalid secret key",
            ),
            (
                "[[iam.user]]\nname = \"c\"\naccess_key = \"CKEY\"\nsecret_key = \"long-enough\"\n\
                 secret_key_env = \"X\"",
                "one of secret_key, secret_key_file and secret_key_env",
            ),
            (
                "[[iam.group]]\nname = \"g\"\n[[iam.group]]\nname = \"G\"",
                "iam.group \"G\": duplicate configuration entry",
            ),
            ("[[iam.user]]\nname = \"c\"\npolicys = []", "did you mean `policies`?"),
            (
                "[[user]]\nid = \"ada\"\naccess_key = \"KEY1\"\nsecret_key = \"long-enough\"\n\
                 [[iam.user]]\nname = \"c\"\naccess_key = \"KEY1\"\nsecret_key = \"long-enough\"",
                "same access key",
            ),
        ] {
            let error = load_text(text, &[]).expect_err("refused").to_string();
            assert!(error.contains(wording), "{text}: {error}");
        }
    }

    #[test]
    fn users_and_buckets_come_from_the_file() {
        let config = load_text(
            "[[user]]\nid = \"ada\"\naccess_key = \"ADAKEY\"\nsecret_key = \"long-enough\"\n\
             [[bucket]]\nname = \"logs\"\nowner = \"ada\"",
            &[],
        )
        .expect("good");
        assert_eq!(config.user[0].id, "ada");
        assert_eq!(config.bucket[0].owner.as_deref(), Some("ada"));
    }
}
