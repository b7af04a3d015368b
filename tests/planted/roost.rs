//! `roost` with the bug that `PLANTED_BUG` names, in each of its processes. `roost prove --sites` must find those of sites.

use std::process::ExitCode;

use roost_storage::planted::{self, Bug};

fn main() -> ExitCode {
    let name = std::env::var("PLANTED_BUG").expect("PLANTED_BUG is set");
    planted::choose(*Bug::ALL.iter().find(|bug| bug.name() == name).expect("it names a bug"));
    roost::cli::main()
}
