//! Measures what complete, signed S3 requests cost, and prints a report in Markdown.
//!
//! One run puts the same load on Trioxide binaries, a bare HTTP server, local clusters and peers.
//! Compare figures only within a run. A slow server does not make a run fail.

mod bare;
mod child;
mod cli;
mod client;
mod cost;
mod drive;
mod error;
mod launch;
mod multipart;
mod operation;
mod pages;
mod peers;
mod perf;
mod report;
mod run;
mod sign;

use std::process::ExitCode;

use clap::Parser;
use tokio::signal::unix::{SignalKind, signal};

use crate::cli::Cli;
use crate::error::BenchError;

/// Trioxide's allocator, so that the bare server pays the same for an allocation.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[tokio::main]
async fn main() -> ExitCode {
    match run_until_signal(Cli::parse()).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("trioxide-bench: {}", error.with_causes());
            ExitCode::FAILURE
        }
    }
}

/// Cancels the run on a signal, which stops the servers and removes their data.
async fn run_until_signal(cli: Cli) -> Result<(), BenchError> {
    if let Some(address) = cli.serve_bare {
        return bare::serve(address).await;
    }
    let listen = |kind| signal(kind).map_err(BenchError::io("listening for signals"));
    let mut interrupt = listen(SignalKind::interrupt())?;
    let mut terminate = listen(SignalKind::terminate())?;
    tokio::select! {
        result = run::run(&cli) => result,
        _ = interrupt.recv() => Err(BenchError::Interrupted),
        _ = terminate.recv() => Err(BenchError::Interrupted),
    }
}
