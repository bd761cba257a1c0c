//! `trioxide admin ozone-token`: writes the token file that Ozone's clients use to log in.
//!
//! The file is derived from the key pair, so no server is needed.

use std::fs::{OpenOptions, Permissions};
use std::io::{self, Write};
use std::net::ToSocketAddrs;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::Path;

use ozone_client::Credentials;
use ozone_core::token::{OM_KIND, Token};

/// Writes a token file with owner-only permissions.
pub(super) fn write(credentials: &Credentials, oms: &[String], path: &Path) -> io::Result<String> {
    let token = Token {
        identifier: credentials.identifier(),
        password: credentials.password(),
        kind: OM_KIND.to_owned(),
        service: addresses(oms)?.join(","),
    };
    let mut file =
        OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    // Opening an existing file does not change its permissions, so set them here.
    if file.metadata()?.is_file() {
        file.set_permissions(Permissions::from_mode(0o600))?;
    }
    file.write_all(&token.to_file())?;
    Ok(format!("export HADOOP_TOKEN_FILE_LOCATION={}", std::path::absolute(path)?.display()))
}

/// Resolves the OM host names, because clients look up tokens by server IP address.
fn addresses(oms: &[String]) -> io::Result<Vec<String>> {
    let mut addresses = Vec::new();
    for om in oms {
        let found = om
            .to_socket_addrs()
            .map_err(|error| io::Error::new(error.kind(), format!("{om}: {error}")))?;
        for address in found.map(|address| address.to_string()) {
            if !addresses.contains(&address) {
                addresses.push(address);
            }
        }
    }
    Ok(addresses)
}
