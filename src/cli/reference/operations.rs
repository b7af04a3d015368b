//! Renders `docs/reference/operations.md` from the protocol's table of operations.

use roost_reference::{check, table};
use roost_storage::version;

const INTRODUCTION: &str = "\
# Operation reference

Every operation of the [client protocol](../protocol.md), with its checks. [`openapi.json`](openapi.json) has the fields.

- **Effect.** A retry of a write with a `client_id` changes nothing more, and gets the first response. Any other is a new request.
- **Policy** names the [policies](../operations/policies.md) that govern it, and **filter** the `kind` that the [filter](../filter.md) sees.
- **Rate limit** names the [limit](../operations/policies.md#limits) that it counts towards. *Special* marks a rule that the operation's own description states.
- **Version** is the [state machine version](../storage.md#state-machine-versions) that it needs. Optional fields may need a later one.";

/// A variant of the table, in the words of the settings.
fn cell(variant: &str) -> String {
    let text = match variant {
        "None" => "",
        "Connection" => "connection",
        "Query" => "read",
        "Relayed" => "relayed, not stored",
        "Logged" => "write",
        "Idempotent" => "write with `client_id`",
        "Handler" => "special",
        "Creation" => "`direct`, `groups`, `add`",
        "Edits" => "the permission `write`",
        "PushToken" => "`push_tokens`",
        "Changes" => "`user_rate`, `connection_rate`",
        "ReadMarks" => "read receipts",
        setting => return format!("`{}`", setting.to_lowercase()),
    };
    text.to_owned()
}

macro_rules! rows {
    ($($variant:ident($fields:ident) = $name:literal => $response:ident
        { effect: $effect:ident, policy: $policy:ident, filter: $filter:ident, budget: $budget:ident, since: $since:ident }
    )*) => {
        [$([
            cell($name), format!("`{}`", stringify!($response)), cell(stringify!($effect)), cell(stringify!($policy)),
            cell(stringify!($filter)), cell(stringify!($budget)), version::$since.to_string(),
        ],)*]
    };
}

#[test]
fn reference_page_of_operations_is_current() {
    let columns = ["Operation", "Response", "Effect", "Policy", "Filter", "Rate limit", "Version"];
    let rows = roost_protocol::operations!(rows);
    check("operations", &[INTRODUCTION.to_owned(), table(columns, &rows)]);
}
