//! A mock ACME server that validates nothing, counts requests and injects faults.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use axum::routing::any;
use axum::{Json, Router};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use rcgen::{
    BasicConstraints, CertificateParams, CertificateSigningRequestParams, CertifiedIssuer,
    CustomExtension, DnType, IsCa, KeyPair, SanType,
};
use serde_json::{Value, json};
use tokio::net::TcpListener;

/// A fault that the mock CA injects.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Fault {
    #[default]
    None,
    RateLimit,
    NoDownload,
    Expired,
    OtherName,
    OtherKey,
}

#[derive(Default)]
pub(super) struct MockState {
    pub(super) fault: Fault,
    /// Requests for a new order, refused ones too.
    pub(super) orders: usize,
    /// The chain of the last order, once that is finalized.
    pub(super) chain: Option<String>,
}

pub(super) struct Authority {
    base: String,
    /// The root first.
    issuers: Vec<CertifiedIssuer<'static, KeyPair>>,
    state: Mutex<MockState>,
}

impl Authority {
    /// Starts a CA whose three intermediate certificates total about 16 KiB.
    pub(super) async fn start() -> Arc<Self> {
        let mut issuers: Vec<CertifiedIssuer<'static, KeyPair>> = Vec::new();
        for level in 0..4 {
            let mut params = CertificateParams::default();
            params.distinguished_name.push(DnType::CommonName, format!("level {level}"));
            params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
            let padding = [vec![4, 0x82, 0x14, 0], vec![0; 0x1400]].concat();
            params.custom_extensions =
                vec![CustomExtension::from_oid_content(&[2, 5, 99], padding)];
            let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
            let issuer = match issuers.last() {
                None => CertifiedIssuer::self_signed(params, key),
                Some(parent) => CertifiedIssuer::signed_by(params, key, parent),
            };
            issuers.push(issuer.unwrap());
        }
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let base = format!("http://{}", listener.local_addr().unwrap());
        let authority = Arc::new(Self { base, issuers, state: Mutex::default() });
        let routes =
            Router::new().route("/{step}", any(handle_request)).with_state(Arc::clone(&authority));
        tokio::spawn(axum::serve(listener, routes).into_future());
        authority
    }

    pub(super) fn directory(&self) -> String {
        format!("{}/directory", self.base)
    }

    pub(super) fn root(&self) -> &[u8] {
        self.issuers[0].der()
    }

    pub(super) fn state(&self) -> MutexGuard<'_, MockState> {
        self.state.lock()
    }

    fn issue(&self, request: &[u8], fault: Fault) -> String {
        let decoded = |text: &Value| URL_SAFE_NO_PAD.decode(text.as_str().unwrap()).unwrap();
        let request: Value = serde_json::from_slice(request).unwrap();
        let payload: Value = serde_json::from_slice(&decoded(&request["payload"])).unwrap();
        let mut csr =
            CertificateSigningRequestParams::from_der(&decoded(&payload["csr"]).into()).unwrap();
        if fault == Fault::Expired {
            csr.params.not_after = rcgen::date_time_ymd(2001, 1, 1);
        } else if fault == Fault::OtherName {
            csr.params.subject_alt_names = vec![SanType::DnsName("other.test".try_into().unwrap())];
        }
        let issuer = self.issuers.last().unwrap();
        let leaf = match fault {
            Fault::OtherKey => csr
                .params
                .signed_by(&KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(), issuer),
            _ => csr.signed_by(issuer),
        };
        let intermediates = self.issuers[1..].iter().rev().map(CertifiedIssuer::pem);
        std::iter::once(leaf.unwrap().pem()).chain(intermediates).collect()
    }
}

async fn handle_request(
    State(ca): State<Arc<Authority>>,
    Path(step): Path<String>,
    body: Bytes,
) -> Response {
    let url = |step: &str| format!("{}/{step}", ca.base);
    let headers = [("replay-nonce", "nonce".to_owned()), ("location", url("order"))];
    let mut state = ca.state();
    match (step.as_str(), state.fault) {
        ("directory", _) => {
            let directory = json!({ "newNonce": url("nonce"), "newAccount": url("account"), "newOrder": url("new") });
            return Json(directory).into_response();
        }
        ("nonce" | "account", _) => return (headers, Json(json!({}))).into_response(),
        ("new", Fault::RateLimit) => {
            state.orders += 1;
            let problem =
                json!({ "type": "urn:ietf:params:acme:error:rateLimited", "detail": "too many" });
            let later = [("retry-after", "3600")];
            return (StatusCode::TOO_MANY_REQUESTS, later, Json(problem)).into_response();
        }
        ("new", _) => (state.orders, state.chain) = (state.orders + 1, None),
        ("finalize", fault) => state.chain = Some(ca.issue(&body, fault)),
        ("chain", Fault::NoDownload) => return StatusCode::BAD_GATEWAY.into_response(),
        ("chain", _) => return (headers, state.chain.clone().unwrap()).into_response(),
        _ => {}
    }
    let order = json!({
        "status": if state.chain.is_some() { "valid" } else { "ready" },
        "authorizations": [], "finalize": url("finalize"), "certificate": url("chain"),
    });
    (headers, Json(order)).into_response()
}
