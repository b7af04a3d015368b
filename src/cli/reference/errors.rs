//! Renders `docs/reference/errors.md` from the error codes, the reasons, the close codes and the exit statuses.

use roost_protocol::{CloseCode, ErrorCode, Reason};
use roost_reference::{check, table};

use crate::cli::reference::{exit_status, exit_statuses};

/// Doc comments do not exist at run time, so they are read from the source.
const SOURCE: &str = concat!(
    include_str!("../../../protocol/src/wire/code.rs"),
    include_str!("../../../protocol/src/wire/reason.rs")
);

const ERROR_CODES: &str = "\
# Error reference

## Error codes

A failed request returns one of these codes, on every transport. *Retry* says whether the same request may succeed later.
*HTTP status* is the usual one; some errors have a more specific status, such as 405 for a wrong method. *Exit status* is that
of a command that fails with the code. The [protocol](../protocol.md#errors-and-retries) explains how to retry safely.";

const REASONS: &str = "\
## Reasons

Some errors also have a `reason`, and some reasons have `values`. Without a reason that you know, use the code.";

const CLOSE_CODES: &str = "\
## Close codes

The number is the WebSocket close code or the QUIC application error code. The text is the `code` of the
[`closing` push](../protocol.md#close-codes-and-keep-alive).";

const EXIT_STATUSES: &str = "\
## Exit statuses

[The command line](../command-line.md#in-scripts) describes what they mean for individual commands.";

/// The doc comment of a variant in the invocation of the macro `list`, as one line.
fn meaning(list: &str, variant: &str) -> String {
    let (_, body) = SOURCE.split_once(&format!("\n{list}! {{")).expect("the macro is invoked");
    let (before, _) = body.split_once(&format!("\n    {variant} = ")).expect("it has the variant");
    let mut lines: Vec<&str> =
        before.lines().rev().map_while(|line| line.trim().strip_prefix("///")).collect();
    assert!(!lines.is_empty(), "{variant} has no doc comment");
    lines.reverse();
    let words: Vec<&str> = lines.iter().flat_map(|line| line.split_whitespace()).collect();
    // Links to Rust items become code spans.
    words.join(" ").replace("[`", "`").replace("`]", "`")
}

fn yes_or_no(value: bool) -> String {
    String::from(if value { "yes" } else { "no" })
}

#[test]
fn errors_reference_page_is_current() {
    let mut errors = Vec::new();
    for &code in ErrorCode::ALL {
        let http = match code {
            ErrorCode::Other => "none".to_owned(),
            _ => roost_edge::http_status(code).as_u16().to_string(),
        };
        errors.push([
            format!("`{code}`"),
            yes_or_no(code.retry()),
            http,
            exit_status(code).to_string(),
            meaning("error_codes", &format!("{code:?}")),
        ]);
    }
    let mut reasons = Vec::new();
    for &reason in Reason::ALL {
        reasons
            .push([format!("`{}`", reason.as_str()), meaning("reasons", &format!("{reason:?}"))]);
    }
    let mut closes = Vec::new();
    for &code in CloseCode::ALL {
        closes.push([
            code.number().to_string(),
            format!("`{code}`"),
            yes_or_no(code.reconnect()),
            meaning("close_codes", &format!("{code:?}")),
        ]);
    }
    let blocks = [
        ERROR_CODES.to_owned(),
        table(["Code", "Retry", "HTTP status", "Exit status", "Meaning"], &errors),
        REASONS.to_owned(),
        table(["Reason", "Meaning"], &reasons),
        CLOSE_CODES.to_owned(),
        table(["Number", "Text", "Reconnect", "Meaning"], &closes),
        EXIT_STATUSES.to_owned(),
        table(["Status", "Meaning"], &exit_statuses()),
    ];
    check("errors", &blocks);
}
