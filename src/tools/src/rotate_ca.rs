//! `roost keys rotate-ca`: a new certificate authority for a running cluster.

use std::time::Duration;

use clap::{Args, ValueEnum};
use reqwest::Method;
use roost_api::authority::{
    CA_CERTIFICATES_PATH, CA_PATH, CA_ROTATION_FINISH_PATH, CA_ROTATION_PATH, Ca, CaRotation,
    RotationStep,
};
use tokio::time::{Instant, sleep};

use super::exit::{Cause, Failure};
use super::output::{name, note, say};
use super::target::Target;

/// How long the command waits for the nodes. The rotation goes on without it.
const WAIT_TIMEOUT: Duration = Duration::from_secs(20);
/// Poll interval of the rotation.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost keys rotate-ca start
  roost keys rotate-ca finish --data /var/lib/roost")]
pub(crate) struct RotateCa {
    /// The rotation step
    #[arg(value_enum, ignore_case = true)]
    action: Action,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Action {
    /// Create a new CA, and make all nodes trust it alongside the old one
    Start,
    /// Switch all nodes to the new CA, and stop trusting the old one
    Finish,
    /// Drop the new CA; possible until nodes switch to it
    Cancel,
    /// Show the CA and the progress of a rotation
    Status,
}

/// A rotation's progress, in one line.
pub(crate) fn progress(rotation: &CaRotation) -> String {
    let nodes: Vec<_> = rotation.waiting_for.iter().map(|node| format!("node {node}")).collect();
    let task = match rotation.step {
        RotationStep::Trusting => "trust it",
        RotationStep::Switching => "switch to it",
    };
    let state = match (nodes.is_empty(), rotation.finishing) {
        (false, _) => &format!("waiting for {} to {task}", nodes.join(", ")),
        (true, true) => "finishing",
        (true, false) => "all nodes trust it; next: roost keys rotate-ca finish",
    };
    format!("CA rotation to {}: {state}", name(&rotation.next_fingerprint))
}

impl RotateCa {
    pub(crate) async fn run(self) -> anyhow::Result<()> {
        let Self { action, target } = self;
        // Rebuild the client for each call, since the rotation changes the trusted CAs in the key directory.
        let ask = async |method, path: &str| -> anyhow::Result<Ca> {
            Ok(target.api()?.fetch(method, path).await?)
        };
        let mut ca = match action {
            Action::Start => ask(Method::POST, CA_ROTATION_PATH).await?,
            Action::Finish => ask(Method::POST, CA_ROTATION_FINISH_PATH).await?,
            Action::Cancel => ask(Method::DELETE, CA_ROTATION_PATH).await?,
            Action::Status => ask(Method::GET, CA_PATH).await?,
        };
        let is_awaited = |rotation: &CaRotation| match action {
            Action::Start => !rotation.waiting_for.is_empty(),
            Action::Finish => true,
            Action::Cancel | Action::Status => false,
        };
        let until = Instant::now() + WAIT_TIMEOUT;
        while ca.rotation.as_ref().is_some_and(is_awaited) && Instant::now() < until {
            sleep(POLL_INTERVAL).await;
            ca = ask(Method::GET, CA_PATH).await?;
        }
        say!("CA: {}", name(&ca.fingerprint));
        let Some(rotation) = ca.rotation else {
            say!("no rotation is under way; no other CA is trusted");
            return Ok(());
        };
        say!("{}", progress(&rotation));
        if action == Action::Start {
            note!(
                "note: before you finish, give clients that pin the CA both certificates: ca.crt in the key directory, or \
                 GET {CA_CERTIFICATES_PATH}"
            );
        }
        if action == Action::Finish {
            let message = "the rotation is not finished, and continues automatically: start or remove the \
                 nodes that it waits for";
            return Err(Failure::new(Cause::Unhealthy, message).into());
        }
        Ok(())
    }
}
