//! Environment variables that do not correspond to a single setting: initial buckets, MinIO's key
//! pair, and variables that other programs set.

use std::fmt;
use std::net::SocketAddr;

use om_api::{AccessKeyId, KeyPair, SecretKey};
use toml::{Table, Value};
use tracing::{info, warn};

use super::{Config, LoadError, Root};

/// Environment variable that lists additional buckets to create at startup.
pub(super) const BUCKETS: &str = "TRIOXIDE_BUCKETS";

/// MinIO's root credential variables, under both their current and legacy names.
pub(super) const MINIO_KEYS: [&str; 2] = ["MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD"];
pub(super) const OLD_MINIO_KEYS: [&str; 2] = ["MINIO_ACCESS_KEY", "MINIO_SECRET_KEY"];

/// Message about environment variables. It is logged later, because the configuration is loaded
/// before logging is initialized.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Notice {
    /// No setting has this name. `similar` is the closest match.
    UnknownVariable { name: String, similar: Option<String> },
    /// The administrator's key pair comes from these MinIO variables.
    MinioKeys([&'static str; 2]),
    /// These MinIO variables have no effect, because the configuration has its own key pair.
    UnusedMinioKeys([&'static str; 2]),
    /// The server was started with MinIO's arguments. Some MinIO settings have no equivalent.
    MinioArguments { address: SocketAddr, ignored: Vec<String> },
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnknownVariable { name, similar } => {
                write!(f, "ignoring the environment variable {name}: no such setting")?;
                similar.iter().try_for_each(|similar| write!(f, "; did you mean {similar}?"))
            }
            Self::MinioKeys([user, password]) => {
                write!(f, "using {user} and {password} as the administrator's key pair")
            }
            Self::UnusedMinioKeys([user, password]) => write!(
                f,
                "ignoring {user} and {password}: the administrator's key pair is already \
                 configured"
            ),
            Self::MinioArguments { address, ignored } => {
                write!(f, "started with MinIO-style arguments; serving S3 on {address}")?;
                if ignored.is_empty() {
                    Ok(())
                } else {
                    write!(f, "; ignored: {}", ignored.join(", "))
                }
            }
        }
    }
}

impl Notice {
    pub(super) fn log(&self) {
        match self {
            Self::UnknownVariable { .. } => warn!("{self}"),
            Self::MinioKeys(_) | Self::UnusedMinioKeys(_) | Self::MinioArguments { .. } => {
                info!("{self}")
            }
        }
    }
}

/// Adds the buckets in a list such as `photos,logs:public-read` to the configuration.
pub(super) fn add_buckets(table: &mut Table, list: &str) {
    let names = list.split(',').map(str::trim).filter(|name| !name.is_empty());
    let buckets = names.map(|entry| {
        let (name, access) = entry.split_once(':').map_or((entry, None), |(a, b)| (a, Some(b)));
        let access = access.map(|access| ("access".to_owned(), Value::from(access)));
        Value::Table([("name".to_owned(), Value::from(name))].into_iter().chain(access).collect())
    });
    let known = table.entry("bucket").or_insert_with(|| Value::Array(Vec::new()));
    if let Value::Array(known) = known {
        known.extend(buckets);
    }
}

/// Returns whether this variable was injected by Kubernetes, which sets variables for every service
/// in the pod's namespace. For a service named `trioxide` or `trioxide-s3`, they start with
/// `TRIOXIDE_`, like Trioxide's own variables.
pub(super) fn is_from_kubernetes(name: &str, value: &str) -> bool {
    let words: Vec<&str> = name.split('_').collect();
    let is_number = |word: &str| word.parse::<u16>().is_ok();
    let has_port = words
        .windows(3)
        .any(|words| matches!(words, ["PORT", port, "TCP" | "UDP" | "SCTP"] if is_number(port)));
    let is_service = words.windows(2).any(|words| matches!(words, ["SERVICE", "HOST" | "PORT"]));
    has_port || is_service || (name.ends_with("_PORT") && value.contains("://"))
}

/// Uses MinIO's variables for the administrator's key pair, unless one is already configured.
pub(super) fn use_minio_keys(
    config: &mut Config,
    names: [&'static str; 2],
    variable: impl Fn(&str) -> Option<String>,
) -> Result<(), LoadError> {
    let [user, password] = names;
    let (access_key, secret_key) = match (variable(user), variable(password)) {
        (None, None) => return Ok(()),
        _ if config.root.access_key.is_some() => {
            config.notices.push(Notice::UnusedMinioKeys(names));
            return Ok(());
        }
        (Some(access_key), Some(secret_key)) => (access_key, secret_key),
        (Some(_), None) => return Err(missing(user, password)),
        (None, Some(_)) => return Err(missing(password, user)),
    };
    let pair = KeyPair {
        access_key: AccessKeyId(access_key.clone()),
        secret_key: SecretKey(secret_key.clone()),
    };
    pair.check().map_err(|error| LoadError::Invalid {
        whence: format!("{user} and {password}"),
        problem: error.to_string(),
    })?;
    config.root = Root { access_key: Some(access_key), secret_key: Some(secret_key) };
    config.notices.push(Notice::MinioKeys(names));
    Ok(())
}

fn missing(given: &str, missing: &str) -> LoadError {
    let problem = format!("{missing} is missing: set both variables");
    LoadError::Invalid { whence: given.to_owned(), problem }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_of_kubernetes_are_recognized() {
        for (name, value) in [
            ("TRIOXIDE_SERVICE_HOST", "10.96.0.7"),
            ("TRIOXIDE_SERVICE_PORT", "9878"),
            ("TRIOXIDE_SERVICE_PORT_S3", "9878"),
            ("TRIOXIDE_PORT", "tcp://10.96.0.7:9878"),
            ("TRIOXIDE_PORT_9878_TCP", "tcp://10.96.0.7:9878"),
            ("TRIOXIDE_PORT_9878_TCP_PROTO", "tcp"),
            ("TRIOXIDE_PORT_9878_TCP_PORT", "9878"),
            ("TRIOXIDE_PORT_9878_TCP_ADDR", "10.96.0.7"),
            ("TRIOXIDE_S3_SERVICE_HOST", "10.96.0.8"),
        ] {
            assert!(is_from_kubernetes(name, value), "{name}");
        }
        for (name, value) in [
            ("TRIOXIDE_PORT", "9000"),
            ("TRIOXIDE_S3_ADDR", "tcp://10.96.0.7:9878"),
            ("TRIOXIDE_PORT_S3_TCP", "9878"),
        ] {
            assert!(!is_from_kubernetes(name, value), "{name}");
        }
    }

    fn with_minio(
        mut config: Config,
        user: Option<&str>,
        password: Option<&str>,
    ) -> Result<Config, String> {
        use_minio_keys(&mut config, MINIO_KEYS, |name| {
            let index = MINIO_KEYS.iter().position(|known| *known == name);
            [user, password][index.expect("a variable of MinIO")].map(str::to_owned)
        })
        .map(|()| config)
        .map_err(|error| error.to_string())
    }

    #[test]
    fn the_keys_of_minio_become_the_root_pair_unless_there_is_one() {
        let keys =
            |config: &Config| config.root.access_key.clone().zip(config.root.secret_key.clone());
        let config = with_minio(Config::default(), Some("minioadmin"), Some("12345678"))
            .expect("a valid pair");
        assert_eq!(keys(&config), Some(("minioadmin".to_owned(), "12345678".to_owned())));
        assert_eq!(config.notices, [Notice::MinioKeys(MINIO_KEYS)]);

        let again = with_minio(config, Some("other"), None).expect("the pair is not used");
        assert_eq!(keys(&again), Some(("minioadmin".to_owned(), "12345678".to_owned())));
        assert_eq!(
            again.notices,
            [Notice::MinioKeys(MINIO_KEYS), Notice::UnusedMinioKeys(MINIO_KEYS)]
        );

        let none = with_minio(Config::default(), None, None).expect("nothing is set");
        assert_eq!((keys(&none), none.notices.len()), (None, 0));
    }

    #[test]
    fn invalid_keys_of_minio_are_refused_with_the_rule() {
        for (user, password, problem) in [
            (Some("minioadmin"), Some("short"), "secret key: must have 8 to 256 visible"),
            (Some("ab"), Some("long-enough"), "access key: must have 3 to 128 visible"),
            (Some("minioadmin"), None, "MINIO_ROOT_PASSWORD is missing"),
            (None, Some("long-enough"), "MINIO_ROOT_USER is missing"),
        ] {
            let error = with_minio(Config::default(), user, password).expect_err("refused");
            assert!(error.starts_with("MINIO_ROOT_") && error.contains(problem), "{error}");
        }
    }
}
