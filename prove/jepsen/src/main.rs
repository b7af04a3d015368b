//! The fault runner's entry point. The implementation is in the library.

fn main() -> anyhow::Result<std::process::ExitCode> {
    roost_jepsen::main()
}
