//! The environment variables of a bucket's address: `AWS_*` for `s3://BUCKET`, and only `NAME_AWS_*` for `s3://NAME@BUCKET`.

use std::collections::BTreeMap;

use anyhow::{bail, ensure};

/// `[NAME@]BUCKET[/PREFIX]`, with its variables.
pub(super) struct Address<'a> {
    pub(super) bucket: &'a str,
    pub(super) prefix: &'a str,
    /// Each under its `AWS_*` name.
    pub(super) variables: BTreeMap<String, String>,
}

impl<'a> Address<'a> {
    pub(super) fn parse(address: &'a str) -> anyhow::Result<Self> {
        let text = |text: std::ffi::OsString| text.to_string_lossy().trim().to_owned();
        Self::parse_with(
            address,
            std::env::vars_os().map(|(name, value)| (text(name), text(value))),
        )
    }

    fn parse_with(
        address: &'a str,
        all: impl Iterator<Item = (String, String)>,
    ) -> anyhow::Result<Self> {
        let (host, prefix) = address.split_once('/').unwrap_or((address, ""));
        let (env_prefix, bucket) = split_name(host)?;
        ensure!(!bucket.is_empty(), "s3://{address} names no bucket");
        let named = all
            .filter_map(|(name, value)| Some((name.strip_prefix(&env_prefix)?.to_owned(), value)));
        let mut variables: BTreeMap<_, _> =
            named.filter(|(name, value)| name.starts_with("AWS_") && !value.is_empty()).collect();
        if !env_prefix.is_empty() && variables.is_empty() {
            bail!(
                "s3://{host} needs its own variables, such as {env_prefix}AWS_ENDPOINT and {env_prefix}AWS_ACCESS_KEY_ID"
            );
        }
        // Earlier releases ignored the last one, so it must not redirect them.
        let endpoints = ["AWS_ENDPOINT", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"]
            .map(|name| variables.remove(name));
        variables.extend(
            endpoints.into_iter().flatten().next().map(|url| ("AWS_ENDPOINT".to_owned(), url)),
        );
        Ok(Self { bucket, prefix, variables })
    }

    /// The endpoint, if that selects the bucket whatever its name.
    fn virtual_host(&self) -> Option<&str> {
        let is_virtual =
            super::transport::is_true(self.variables.get("AWS_VIRTUAL_HOSTED_STYLE_REQUEST")?);
        Some(self.variables.get("AWS_ENDPOINT").filter(|_| is_virtual)?.trim_end_matches('/'))
    }
}

/// Splits `[NAME@]BUCKET` into the prefix of its variables and the bucket.
pub(super) fn split_name(host: &str) -> anyhow::Result<(String, &str)> {
    let Some((name, bucket)) = host.split_once('@') else { return Ok((String::new(), host)) };
    ensure!(
        !name.is_empty() && name.chars().all(|it| it.is_ascii_alphanumeric() || it == '_'),
        "NAME in s3://NAME@BUCKET has only letters, digits and `_`; the NAME_AWS_* variables give the credentials"
    );
    Ok((format!("{}_", name.to_uppercase()), bucket))
}

/// Refuses two addresses that name different buckets, and would reach the same one.
pub fn check_distinct(new: &str, used: &str) -> anyhow::Result<()> {
    let [Some(new), Some(used)] =
        [new, used].map(|url| Address::parse(url.split_once("://")?.1).ok())
    else {
        return Ok(());
    };
    ensure!(
        new.bucket == used.bucket
            || new.virtual_host().is_none()
            || new.virtual_host() != used.virtual_host(),
        "the endpoint is one bucket's own host, so it cannot serve both `{}` and `{}`; write s3://NAME@{0}, and set NAME_AWS_ENDPOINT and its other variables",
        new.bucket,
        used.bucket
    );
    Ok(())
}

/// A warning about a variable that other programs read, and Roost does not.
pub fn ignored_variable() -> Option<&'static str> {
    let why = "AWS_PROFILE is ignored; set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT instead";
    std::env::var_os("AWS_PROFILE").filter(|it| !it.is_empty()).map(|_| why)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_named_address_reads_only_its_own_variables() {
        let all =
            [("AWS_ENDPOINT", "a"), ("AWS_ACCESS_KEY_ID", "k"), ("FAR_AWS_ENDPOINT_URL_S3", "b")];
        let parse = |address| {
            Address::parse_with(
                address,
                all.iter().map(|(name, value)| (name.to_string(), value.to_string())),
            )
        };
        assert_eq!(parse("chat/x@y").unwrap().variables.len(), 2);
        let far = parse("far@chat/x").unwrap();
        assert_eq!(
            (far.bucket, far.variables),
            ("chat", [("AWS_ENDPOINT".to_owned(), "b".to_owned())].into())
        );
        assert!(["near@chat", "key:secret@chat", "far@"].into_iter().all(|it| parse(it).is_err()));
    }
}
