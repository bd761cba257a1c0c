//! Validates each role's settings when the configuration is loaded, before anything is opened.

use std::path::Path;

use crate::cluster::compose::gateway_config;
use crate::memory::{MIN_BUDGET, MemoryPlan, Roles};
use crate::tls;
use server_config::{Config, LoadError, Size};

pub(crate) fn load(file: Option<&Path>) -> Result<Config, LoadError> {
    Config::load_for_roles(file, check)
}

fn check(config: &Config) -> Result<(), String> {
    if let Some(Size(bytes)) = config.memory
        && bytes < MIN_BUDGET
    {
        return Err(format!("memory: a process needs at least {} MiB", MIN_BUDGET >> 20));
    }
    gateway_config(config, &MemoryPlan::new(MIN_BUDGET, Roles::All))
        .map_err(|error| error.to_string())?;
    for (section, name) in [
        (&config.gateway.tls, "gateway"),
        (&config.admin.tls, "admin"),
        (&config.console.tls, "console"),
    ] {
        tls::check(section, name).map_err(|error| error.to_string())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_setting_of_a_role_is_named_with_its_file() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        for (text, named) in [
            ("memory = \"1MiB\"", "memory: a process needs at least 192 MiB"),
            ("[gateway]\nregion = \"a b\"", "gateway.region"),
            ("[gateway]\ntrusted_proxies = [\"0.0.0.0/0\"]", "gateway.trusted_proxies"),
            ("[admin.tls]\ncert_file = \"cert.pem\"", "admin.tls"),
        ] {
            std::fs::write(file.path(), text).expect("written");
            let error = load(Some(file.path())).expect_err("refused").to_string();
            assert!(error.starts_with(&file.path().display().to_string()), "{error}");
            assert!(error.contains(named), "{text}: {error}");
        }
        std::fs::write(file.path(), "").expect("written");
        assert!(load(Some(file.path())).is_ok());
    }
}
