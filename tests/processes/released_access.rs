//! The sign-ins, invitations and revocations that a release stored still hold. `tests/released/record_access.py` made them.

use std::fs;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::EncodingKey;
use serde_json::{Value, json};

use crate::harness::Cluster;
use crate::programs::run_ok;
use crate::released_features::{now_ms, read_json};

/// A recorded token with its issue time and issuers, but with this cluster's key and a later expiry.
fn renewed(cluster: &Cluster, token: &Value) -> String {
    let payload = token.as_str().unwrap().split('.').nth(1).unwrap();
    let mut claims: Value =
        serde_json::from_slice(&URL_SAFE_NO_PAD.decode(payload).unwrap()).unwrap();
    claims["exp"] = json!(now_ms() / 1_000 + 600);
    let header = jsonwebtoken::decode_header(cluster.token(&["anybody"])).unwrap();
    let key = EncodingKey::from_ed_pem(&fs::read(cluster.keys().join("token.key")).unwrap());
    jsonwebtoken::encode(&header, &claims, &key.unwrap()).unwrap()
}

/// Revoked tokens are refused and the others are not, and each provider's account has its user.
pub(crate) fn assert_access_holds(cluster: &Cluster, stored: &Path) {
    let recorded = read_json(&stored.join("access.json"));
    for (outcome, status) in [("valid", 200), ("revoked", 401)] {
        for token in recorded[outcome].as_array().unwrap() {
            let url = format!("http://{}/v1/file-usage", cluster.address(0));
            let request = roost_outbound::builder()
                .build()
                .unwrap()
                .get(url)
                .bearer_auth(renewed(cluster, token));
            let response = cluster.run(async { request.send().await }).unwrap();
            assert_eq!(response.status(), status, "{token}");
        }
    }
    for user in ["bound-first", "bound-second"] {
        let path = format!("/v1/sign-in/bindings/{user}");
        assert_eq!(cluster.admin_request(0, "DELETE", &path, &Value::Null)["deleted"], true);
    }
}

/// An unused invitation signs its user in until it expires, and only a used one makes the next need a confirmation.
pub(crate) fn assert_invitations_work(cluster: &Cluster, stored: &Path) {
    run_ok(&mut cluster.command("user invite invited-first --name invited"));
    let again = cluster.command("user invite accepted-first --name accepted").output().unwrap();
    assert!(!again.status.success());
    for invitation in read_json(&stored.join("access.json"))["invitations"].as_array().unwrap() {
        let (_, secret) = invitation["url"].as_str().unwrap().split_once("#invitation=").unwrap();
        let proof = json!({ "invitation": secret, "device": "phone" });
        let has_expired = || invitation["expires_at_ms"].as_u64().unwrap() <= now_ms() + 1_000;
        let (status, response) = cluster.ask(0, "POST", "/v1/sign-in", &proof).unwrap();
        let is_accepted = response["user"] == invitation["user"];
        assert!(is_accepted || (status == 401 && has_expired()), "{response}");
    }
}
