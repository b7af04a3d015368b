//! What an operator does after the history went back. `roost restore` and `roost recover` both print it.

/// The checklist. Only a restore pauses outbound calls, since its old cluster may still run.
pub(in crate::cli) fn lines(has_paused: bool) -> Vec<&'static str> {
    let mut lines = vec![
        "",
        "Checklist. Whatever happened after this state is undone. Clients are told to sync again, and no conversation ID is reused.",
        "  1. Before users connect, repeat the later user deletions, and the sign-outs, suspensions, removals and revocations that no backup has.",
        "  2. Empty the other old nodes' data directories before anyone starts them.",
        "  3. Give backends a new feed cursor. They must drop later `seq` values, which are used again.",
        "  4. Add nodes with `roost node invite`, and check the backups with `roost status`.",
    ];
    if has_paused {
        lines.push(
            "  5. Resume what is paused: `roost backup schedule paused=no`, `roost webhook set`, `roost push resume`, \
             `roost wechat resume`, `roost site resume`.",
        );
    }
    lines
}
