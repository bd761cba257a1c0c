//! Getting-started messages shown in a terminal: how to start a server and how to use it.

use std::io::IsTerminal;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

use om_api::KeyPair;

use server_config::Config;

/// Printed when `trioxide` is run without arguments.
pub(crate) const HOW_TO_START: &str = "\
Trioxide is an S3-compatible object store. Start a server that stores its data in ./data:

  trioxide server --data data

It prints its address, your keys and the next command. More help:

  trioxide server --help    options of the server
  trioxide --help           all commands";

/// Default log filter in a terminal, where the welcome message replaces the startup log lines. It
/// hides openraft's warnings, one of which would otherwise precede the welcome message.
const TERMINAL_LOG_LEVEL: &str = "warn,openraft=error";

/// When writing to a terminal, logs only warnings and disables the audit log, so that the welcome
/// message stays visible. Explicit settings take precedence.
pub(crate) fn keep_terminal_readable(config: &mut Config) {
    if std::io::stderr().is_terminal() {
        config.log.level.get_or_insert_with(|| TERMINAL_LOG_LEVEL.to_owned());
    }
    if std::io::stdout().is_terminal() {
        config.log.audit.get_or_insert_with(|| "off".to_owned());
    }
}

/// A single server's welcome message, including the addresses for local clients.
#[derive(Debug)]
pub(crate) struct Welcome {
    s3: String,
    /// Address of the web console; `None` if the server has none.
    console: Option<String>,
    region: String,
    data: PathBuf,
}

impl Welcome {
    /// Creates the welcome message from the `s3` and `console` listen addresses.
    pub(crate) fn new(
        config: &Config,
        region: &gateway::Region,
        s3: SocketAddr,
        console: Option<SocketAddr>,
        data: &Path,
    ) -> Self {
        Self {
            s3: url(s3, config.gateway.tls.cert_file.is_some()),
            console: console.map(|listener| {
                format!("{}/_console/", url(listener, config.console.tls.cert_file.is_some()))
            }),
            region: region.name().to_owned(),
            data: std::path::absolute(data).unwrap_or_else(|_| data.to_owned()),
        }
    }

    /// Prints the welcome banner, including a newly generated key pair that cannot be retrieved
    /// later.
    pub(crate) fn print_with_keys(&self, pair: &KeyPair) {
        eprintln!("{}", self.text(Some(pair)));
    }

    /// Prints the welcome message only when running in a terminal. The same addresses also appear
    /// in the `serving` log line.
    pub(crate) fn print_in_terminal(&self) {
        if std::io::stderr().is_terminal() {
            eprintln!("{}", self.text(None));
        }
    }

    fn text(&self, new_keys: Option<&KeyPair>) -> String {
        let Self { s3, console, region, data } = self;
        let mut text = format!("\nTrioxide is running.\n\n  S3       {s3}\n");
        if let Some(console) = console {
            text += &format!("  Console  {console}\n");
        }
        text += &format!("  Data     {}\n\n", data.display());
        let endpoint = format!("  export AWS_ENDPOINT_URL={s3} AWS_DEFAULT_REGION={region}\n");
        match new_keys {
            Some(pair) => {
                text += "Your keys, shown only this once. Paste these lines into another terminal:";
                text += "\n\n";
                text += &exports(pair);
                text += &endpoint;
                text += "\nThen create a bucket:\n\n  aws s3 mb s3://photos\n";
            }
            None => {
                text += "In a terminal with the administrator's keys, list your buckets:\n\n";
                text += &endpoint;
                text += "  aws s3 ls\n";
            }
        }
        text
    }
}

/// Returns the shell commands that export a key pair.
pub(crate) fn exports(KeyPair { access_key, secret_key }: &KeyPair) -> String {
    format!(
        "  export AWS_ACCESS_KEY_ID={access_key}\n  export AWS_SECRET_ACCESS_KEY={}\n",
        secret_key.0
    )
}

/// Returns the URL at which local clients can reach a listener.
fn url(listener: SocketAddr, has_tls: bool) -> String {
    let scheme = if has_tls { "https" } else { "http" };
    let mut address = listener;
    if listener.ip().is_unspecified() {
        address.set_ip(match listener {
            SocketAddr::V4(_) => Ipv4Addr::LOCALHOST.into(),
            SocketAddr::V6(_) => Ipv6Addr::LOCALHOST.into(),
        });
    }
    format!("{scheme}://{address}")
}

#[cfg(test)]
mod tests {
    use om_api::{AccessKeyId, SecretKey};

    use super::*;

    fn welcome(s3: &str, console: Option<&str>) -> Welcome {
        let console = console.map(|listener| listener.parse().expect("an address"));
        Welcome::new(
            &Config::default(),
            &gateway::Region::default(),
            s3.parse().expect("an address"),
            console,
            Path::new("/srv/data"),
        )
    }

    #[test]
    fn the_first_start_shows_addresses_keys_and_the_next_command() {
        let pair = KeyPair {
            access_key: AccessKeyId("AKID".to_owned()),
            secret_key: SecretKey("secret".to_owned()),
        };
        let text = welcome("127.0.0.1:9878", Some("0.0.0.0:19878")).text(Some(&pair));
        let shown: Vec<&str> = text.lines().filter_map(|line| line.strip_prefix("  ")).collect();
        assert_eq!(
            shown,
            [
                "S3       http://127.0.0.1:9878",
                "Console  http://127.0.0.1:19878/_console/",
                "Data     /srv/data",
                "export AWS_ACCESS_KEY_ID=AKID",
                "export AWS_SECRET_ACCESS_KEY=secret",
                "export AWS_ENDPOINT_URL=http://127.0.0.1:9878 AWS_DEFAULT_REGION=us-east-1",
                "aws s3 mb s3://photos",
            ]
        );
    }

    #[test]
    fn later_starts_show_no_keys() {
        let text = welcome("[::]:9000", None).text(None);
        assert!(text.contains("export AWS_ENDPOINT_URL=http://[::1]:9000 "), "{text}");
        assert!(!text.contains("AWS_ACCESS_KEY_ID") && !text.contains("Console"), "{text}");
    }
}
