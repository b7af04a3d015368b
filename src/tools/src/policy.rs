//! `roost policy`: shows and changes what users may do.

use anyhow::bail;
use clap::Args;
use reqwest::Method;
use roost_api::policies::{POLICIES_PATH, PRESET_PATH};
use roost_config::ByteSize;
use serde_json::{Map, Value, json};

use super::api::Api;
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
  roost policy preset public                   more privacy, for open sign-up
  roost policy preset unlimited                no limits, for load tests; `limited` brings them back
  roost policy direct=contacts presence=shared
  roost policy user_rate=600                   writes per minute; =none removes the limit")]
pub struct Policy {
    /// The policies to change: `direct`, `groups`, `add`, `presence`, `profiles`, `profile_readers`,
    /// `group_visibility`, `push_tokens`, `contact_requests`, `recipients`, `directory`,
    /// `user_rate`, `connection_rate`, and the other limits that begin with `user_`. Or `preset public`, `preset unlimited` or `preset limited`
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
        if let Some((first, rest)) = self.changes.split_first()
            && first.trim().eq_ignore_ascii_case("preset")
        {
            let [name] = rest else { bail!("name one preset: `public`, `unlimited` or `limited`") };
            return apply_preset(&api, &name.trim().to_lowercase(), self.json).await;
        }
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
        show(policies, self.json)
    }
}

/// Applies a preset, and shows what it has changed.
async fn apply_preset(api: &Api, name: &str, as_json: bool) -> anyhow::Result<()> {
    let before: Map<String, Value> = api.fetch(Method::GET, POLICIES_PATH).await?;
    let unchanged = |_: &mut Map<String, Value>| Ok(());
    let after: Map<String, Value> =
        setting::change(api, (&PRESET_PATH.fill([&name]), POLICIES_PATH), unchanged).await?;
    let changes = after
        .iter()
        .filter_map(|(name, new)| Some((name, before.get(name).filter(|old| *old != new)?, new)));
    if as_json {
        let changes =
            changes.map(|(name, old, new)| (name.clone(), json!({ "from": old, "to": new })));
        return pretty_json(
            &json!({ "changed": changes.collect::<Map<_, _>>(), "policies": after }),
        );
    }
    for (name, old, new) in changes {
        say!("{name}: {} -> {}", word(old), word(new));
    }
    if before == after {
        say!("nothing changed: the policies already meet this preset");
    }
    Ok(())
}

/// Prints policies or limits.
pub(crate) fn show(values: Map<String, Value>, as_json: bool) -> anyhow::Result<()> {
    if as_json {
        return pretty_json(&Value::Object(values));
    }
    for (name, value) in values {
        say!("{name}={}", word(&value));
    }
    Ok(())
}

fn word(value: &Value) -> String {
    match value {
        Value::Null => "none".to_owned(),
        Value::String(word) => word.clone(),
        other => other.to_string(),
    }
}

/// Parses a change, checking its name against the cluster's policies.
pub(crate) fn parse(change: &str, known: &Map<String, Value>) -> anyhow::Result<(String, Value)> {
    let all = || known.keys().map(String::as_str).collect::<Vec<_>>().join(", ");
    let Some((name, value)) = change.split_once('=') else {
        bail!("invalid change `{change}`: use NAME=VALUE, with one of {}", all());
    };
    let (name, value) = (name.trim().replace('-', "_").to_lowercase(), value.trim().to_lowercase());
    if !known.contains_key(&name) {
        bail!("unknown policy `{name}`; the policies are {}", all());
    }
    if matches!((name.as_str(), value.as_str()), ("edits", "senders") | ("blocks", "basic")) {
        bail!(
            "`{name}={value}` is no longer an option: edits are always `writers`, and blocks `strict`"
        );
    }
    let value = match value.parse::<u64>() {
        Ok(number) => number.into(),
        Err(_) if value == "none" => Value::Null,
        Err(_) if name.contains("bytes") => {
            value.parse::<ByteSize>().map_err(anyhow::Error::msg)?.0.into()
        }
        Err(_) => value.replace('-', "_").into(),
    };
    Ok((name, value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_read_as_people_type_it() {
        let known = json!({ "direct": "anyone", "user_rate": null, "user_x_bytes": null });
        let Value::Object(known) = known else { panic!("an object") };
        for (typed, value) in [
            ("direct=contacts", json!("contacts")),
            (" Direct = Back-End ", json!("back_end")),
            ("user-rate=600", json!(600)),
            ("user_rate=none", Value::Null),
            ("user_x_bytes=2 MiB", json!(2 << 20)),
        ] {
            assert_eq!(parse(typed, &known).unwrap().1, value, "{typed}");
        }
        for wrong in ["direct", "directs=anyone"] {
            let why = parse(wrong, &known).unwrap_err().to_string();
            assert!(why.contains("direct, user_rate"), "{why}");
        }
    }
}
