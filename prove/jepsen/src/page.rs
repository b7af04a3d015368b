//! A round's report page: coverage, verdict, and how to reproduce it.

use std::fmt::Write as _;

use roost_checker::history::Fault;
use roost_checker::svg::escape;

use crate::options::Options;
use crate::tried::Gap;

/// A round's results.
pub(crate) struct RoundResult<'a> {
    pub(crate) options: &'a Options,
    pub(crate) seed: u64,
    /// Whether every promise was kept.
    pub(crate) passed: bool,
    /// Problems other than broken promises.
    pub(crate) problems: &'a [String],
    /// The operations that succeeded.
    pub(crate) tried: &'a str,
    /// Coverage gaps.
    pub(crate) gaps: &'a [Gap],
    /// The report's text.
    pub(crate) text: &'a str,
}

/// Writes the page.
pub(crate) fn write(result: &RoundResult<'_>, faults: &[Fault]) -> String {
    let RoundResult { options, seed, passed, problems, tried, gaps, text } = result;
    let (colour, verdict) = match passed {
        true => ("#1a7f37", "Every promise was kept"),
        false => ("#b3261e", "A promise was broken"),
    };
    let mut page = format!(
        "<!doctype html>\n<html lang=\"en\"><meta charset=\"utf-8\"><title>Roost: {verdict}</title>\n<style>body{{font:16px/1.5 \
         system-ui,sans-serif;max-width:52rem;margin:2rem auto;padding:0 1rem}}h1{{color:{colour}}}td,th{{text-align:left;\
         padding:.15rem 1rem .15rem 0}}pre{{white-space:pre-wrap;background:#8881;padding:1rem}}</style>\n<h1>{verdict}</h1>\n<p>{} nodes \
         of this machine and their clients, through {} faults in {} s, with seed {seed}. What clients were told was held against all \
         that every node has at the end.</p>\n",
        options.nodes * (1 + options.sites),
        faults.len(),
        faults
            .iter()
            .filter_map(|it| it.ended_ns)
            .max()
            .map_or(options.time.as_secs(), |ns| ns / 1_000_000_000),
    );
    // Writing to a string cannot fail.
    if !problems.is_empty() {
        let items: String =
            problems.iter().map(|problem| format!("<li>{}</li>", escape(problem))).collect();
        let _ = writeln!(page, "<ul>{items}</ul>");
    }
    page += "<table><tr><th>second</th><th>until</th><th>fault</th><th>nodes</th></tr>\n";
    for Fault { name, nodes, began_ns, ended_ns } in faults {
        let began = *began_ns as f64 / 1e9;
        let nodes = nodes.iter().map(u64::to_string).collect::<Vec<_>>().join(", ");
        let until = ended_ns.map_or("the end".to_owned(), |ns| format!("{:.1}", ns as f64 / 1e9));
        let name = escape(name);
        let _ = writeln!(
            page,
            "<tr><td>{began:.1}</td><td>{until}</td><td>{name}</td><td>{nodes}</td></tr>"
        );
    }
    let _ =
        writeln!(page, "</table>\n<h2>Operations that succeeded</h2>\n<p>{}</p>", escape(tried));
    page += "<h2>What this run did not try</h2>\n<p>The verdict says nothing about these.</p>\n";
    for Gap { title, names } in *gaps {
        let items: String = names.iter().map(|name| format!("<li>{}</li>", escape(name))).collect();
        let _ = writeln!(page, "<h3>{title}</h3>\n<ul style=\"columns:2\">{items}</ul>");
    }
    let _ = writeln!(
        page,
        "<h2>Report</h2>\n<pre>{}</pre>\n<p>The same faults again: <code>--seed {seed}</code>. The seed does not fix their timing \
         against the calls. Beside this page lie the history of all calls and the nodes' logs.</p></html>",
        escape(text)
    );
    page
}
