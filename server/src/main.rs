//! The `trioxide` binary: reads the configuration, then creates, starts and stops the chosen roles.
//!
//! Roles never read the configuration file or the environment, and interact only through their
//! `api` packages. Only this package depends on all roles. `trioxide server` runs all roles in one
//! process; `trioxide om|scm|datanode|gateway` runs one role of a cluster. Both use the same
//! constructors.
//!
//! `make run` compiles this package without optimization. Code that runs for every request belongs
//! in another package. See "Build time" in `docs/performance.md`.

mod admin;
mod bootstrap;
mod cluster;
mod console;
mod data_folder;
mod files;
mod memory;
mod process;
mod repair;
mod role_settings;
mod single;
mod tls;
mod welcome;

use std::process::ExitCode;

use clap::Parser;
use runtime::{Entropy, SystemEntropy};
use server_cli::args::{Cli, Command, RoleArgs, ServerArgs};
use server_cli::{fs, minio, selftest};
use server_config::{Config, LoadError};

fn main() -> ExitCode {
    let arguments = minio::normalize(std::env::args_os());
    let Some(command) = Cli::parse_from(arguments).command else {
        println!("{}", welcome::HOW_TO_START);
        return ExitCode::SUCCESS;
    };
    match run(command) {
        Ok(code) => code,
        Err(error) => {
            eprintln!("trioxide: {error}");
            ExitCode::from(2)
        }
    }
}

fn run(command: Command) -> Result<ExitCode, LoadError> {
    Ok(match command {
        Command::Server(args) => process::run(server_config(args)?, single::run),
        Command::Om(args) => process::run(role_config(args)?, cluster::om),
        Command::Scm(args) => process::run(role_config(args)?, cluster::scm),
        Command::Datanode(args) => process::run(role_config(args)?, cluster::datanode),
        Command::Gateway(args) => process::run(role_config(args)?, cluster::gateway),
        Command::Admin(args) => process::block_on(async move {
            match server_cli::admin::run(&args).await {
                Ok(text) => {
                    println!("{text}");
                    ExitCode::SUCCESS
                }
                Err(error) => {
                    eprintln!("trioxide: {error}");
                    ExitCode::from(error.exit_code())
                }
            }
        }),
        Command::Fs(args) => process::block_on(async move {
            match fs::run(&args).await {
                Ok(()) => ExitCode::SUCCESS,
                Err(error) => {
                    eprintln!("trioxide: {error}");
                    ExitCode::from(error.exit_code())
                }
            }
        }),
        Command::Health(args) => process::block_on(async move {
            match server_cli::admin::check_health(&args).await {
                Ok(()) => ExitCode::SUCCESS,
                Err(error) => {
                    eprintln!("trioxide: {error}");
                    // Container runtimes accept only 0 and 1 as the exit code of a health check.
                    ExitCode::FAILURE
                }
            }
        }),
        Command::Selftest(args) => process::block_on(selftest::run(args)),
        Command::Mc(args) => process::block_on(async move {
            match minio::run(&args).await {
                Ok(text) => {
                    println!("{text}");
                    ExitCode::SUCCESS
                }
                Err(error) => {
                    eprintln!("mc: {error}");
                    ExitCode::FAILURE
                }
            }
        }),
        Command::Token => {
            println!(
                "{}",
                pki::JoinToken::generate(&SystemEntropy as &dyn Entropy).reveal().as_str()
            );
            ExitCode::SUCCESS
        }
        Command::Config(args) => {
            let mut config = role_settings::load(args.file.config.as_deref())?.with_minio_keys()?;
            for notice in std::mem::take(&mut config.notices) {
                eprintln!("trioxide: {notice}");
            }
            println!("{:#?}", config.without_secrets());
            ExitCode::SUCCESS
        }
        Command::Repair(args) => repair::run(&args.tool),
        Command::Completion { shell } => {
            server_cli::args::print_completion(shell);
            ExitCode::SUCCESS
        }
        Command::ManPages { folder } => match server_cli::args::write_man_pages(&folder) {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => {
                eprintln!("trioxide: {}: {error}", folder.display());
                ExitCode::FAILURE
            }
        },
    })
}

fn server_config(args: ServerArgs) -> Result<Config, LoadError> {
    let mut config = role_settings::load(args.file.config.as_deref())?.with_minio_keys()?;
    config.data = args.data.or(config.data);
    args.s3_addr.into_iter().for_each(|address| config.set_s3_addr(address));
    config.admin.addr = args.admin_addr.unwrap_or(config.admin.addr);
    // MinIO's defaults apply only to settings that have no value yet.
    args.minio.apply(&mut config, std::env::vars())?;
    config.data()?;
    welcome::keep_terminal_readable(&mut config);
    Ok(config)
}

fn role_config(args: RoleArgs) -> Result<Config, LoadError> {
    let mut config = role_settings::load(args.file.config.as_deref())?;
    config.data = args.data.or(config.data);
    config.node = args.node.or(config.node);
    config.admin.addr = args.admin_addr.unwrap_or(config.admin.addr);
    Ok(config)
}
