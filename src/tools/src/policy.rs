//! `roost policy`: shows and changes what users may do.

use anyhow::bail;
use clap::Args;
use reqwest::Method;
use roost_api::policies::POLICIES_PATH;
use serde_json::{Map, Value};

use super::output::{pretty_json, say};
use super::setting;
use super::target::Target;

/// Show or change the cluster-wide policies on what users may do
///
/// Without arguments, shows the current policies. Policies never restrict backends.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost policy                                 show the policies
  roost policy direct=contacts presence=shared
  roost policy user_rate=600                   writes per minute; =none removes the limit")]
pub struct Policy {
    /// The policies to change: `direct`, `groups`, `add`, `presence`, `profiles`, `profile_readers`,
    /// `group_visibility`, `edits`, `blocks`, `push_tokens`, `user_rate`, `connection_rate`
    #[arg(value_name = "NAME=VALUE")]
    changes: Vec<String>,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: Target,
}

impl Policy {
    /// Shows the policies, after the changes if there are any.
    pub async fn run(self) -> anyhow::Result<()> {
        let api = self.target.api()?;
        // By name rather than as `Policies`: the node's release decides which policies there are.
        let changed = |policies: &mut Map<String, Value>| {
            for change in &self.changes {
                let (name, value) = parse(change, policies)?;
                policies.insert(name, value);
            }
            Ok(())
        };
        let policies: Map<String, Value> = match self.changes.is_empty() {
            true => api.fetch(Method::GET, POLICIES_PATH).await?,
            false => setting::change(&api, (POLICIES_PATH, POLICIES_PATH), changed).await?,
        };
        if self.json {
            return pretty_json(&Value::Object(policies));
        }
        for (name, value) in policies {
            match value {
                Value::Null => say!("{name}=none"),
                Value::String(word) => say!("{name}={word}"),
                other => say!("{name}={other}"),
            }
        }
        Ok(())
    }
}

/// Parses a change, checking its name against the cluster's policies.
fn parse(change: &str, known: &Map<String, Value>) -> anyhow::Result<(String, Value)> {
    let all = || known.keys().map(String::as_str).collect::<Vec<_>>().join(", ");
    let Some((name, value)) = change.split_once('=') else {
        bail!("invalid change `{change}`: use NAME=VALUE, with one of {}", all());
    };
    let (name, value) = (name.trim().replace('-', "_").to_lowercase(), value.trim().to_lowercase());
    if !known.contains_key(&name) {
        bail!("unknown policy `{name}`; the policies are {}", all());
    }
    let value = match value.parse::<u64>() {
        Ok(number) => number.into(),
        Err(_) if value == "none" => Value::Null,
        Err(_) => value.replace('-', "_").into(),
    };
    Ok((name, value))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_change_is_read_as_people_type_it() {
        let known = json!({ "direct": "anyone", "user_rate": null });
        let Value::Object(known) = known else { panic!("an object") };
        for (typed, value) in [
            ("direct=contacts", json!("contacts")),
            (" Direct = Back-End ", json!("back_end")),
            ("user-rate=600", json!(600)),
            ("user_rate=none", Value::Null),
        ] {
            assert_eq!(parse(typed, &known).unwrap().1, value, "{typed}");
        }
        for wrong in ["direct", "directs=anyone"] {
            let why = parse(wrong, &known).unwrap_err().to_string();
            assert!(why.contains("direct, user_rate"), "{why}");
        }
    }
}
