//! The program through which Python and JavaScript tests use this crate. See [`roost_launcher::serve_requests`].

fn main() -> anyhow::Result<()> {
    roost_launcher::serve_requests()
}
