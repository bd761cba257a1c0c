//! Web console settings.

use std::net::SocketAddr;

use serde::Deserialize;
use serde::de::{self, Deserializer};

use super::TlsSection;

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ConsoleSection {
    pub addr: ConsoleAddr,
    pub tls: TlsSection,
    /// Host names that browsers use to open the console. IP addresses, `localhost` and
    /// `gateway.domains` always work.
    pub hosts: HostNames,
    /// S3 endpoint URL to use in share links. Defaults to the console's host and the S3 listener's
    /// port.
    pub s3_url: Option<String>,
    /// OAuth client id that the console uses with the first provider in `oidc.issuers`; `None`
    /// disables OIDC sign-in.
    pub oidc_client: Option<String>,
    /// ARN of the role that the provider's users assume.
    pub oidc_role: Option<String>,
}

/// Address of the console's listener.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ConsoleAddr {
    /// A single server uses the default port if it is free. Other processes have no console.
    #[default]
    Default,
    Off,
    At(SocketAddr),
}

impl<'de> Deserialize<'de> for ConsoleAddr {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        if text == "off" {
            return Ok(Self::Off);
        }
        let address = text.parse().map_err(|_| {
            de::Error::custom("expected an address such as \"127.0.0.1:9888\", or \"off\"")
        })?;
        Ok(Self::At(address))
    }
}

/// Lowercase host names, parsed from a list or a comma-separated string (for environment
/// variables).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HostNames(pub Vec<String>);

impl<'de> Deserialize<'de> for HostNames {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged)]
        enum Names {
            Text(String),
            List(Vec<String>),
        }
        let names = match Names::deserialize(deserializer)? {
            Names::Text(text) => text.split(',').map(|name| name.trim().to_owned()).collect(),
            Names::List(names) => names,
        };
        Ok(Self(names.into_iter().map(|name| name.to_ascii_lowercase()).collect()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn section(text: &str) -> Result<ConsoleSection, toml::de::Error> {
        toml::from_str(text)
    }

    #[test]
    fn the_console_can_be_moved_or_switched_off() {
        let addr = |text| section(text).map(|section| section.addr).ok();
        assert_eq!(addr(""), Some(ConsoleAddr::Default));
        assert_eq!(addr("addr = \"off\""), Some(ConsoleAddr::Off));
        let moved = SocketAddr::from(([0, 0, 0, 0], 9001));
        assert_eq!(addr("addr = \"0.0.0.0:9001\""), Some(ConsoleAddr::At(moved)));
        assert_eq!(addr("addr = \"9001\""), None);
    }

    #[test]
    fn host_names_come_from_a_list_or_from_text() {
        let hosts = |text| section(text).expect("valid").hosts.0;
        assert_eq!(hosts("hosts = [\"Store.example\"]"), ["store.example"]);
        assert_eq!(hosts("hosts = \"a.example, b.example\""), ["a.example", "b.example"]);
    }
}
