//! WeChat's API: access tokens, customer service messages and temporary media.
//!
//! Its URLs hold the access token, and its error texts may repeat the request. So errors have only its numeric codes.

use std::time::Duration;

use bytes::Bytes;
use reqwest::header::CONTENT_TYPE;
use reqwest::{RequestBuilder, StatusCode};
use roost_outbound::{Client, Problem, Profile, Scope, get, post};
use serde_json::{Value, json};

use super::account::Account;
use super::failure::Failure;
use crate::WeChat;
use crate::needs::access_token::AccessToken;
use crate::needs::limits::MAX_WECHAT_MEDIA_BYTES;
use crate::needs::outbound::{self, STALL_TIMEOUT, vendors};

const URL: &str = "https://api.weixin.qq.com";

/// A picture, recording or video.
pub(super) struct Media {
    pub(super) content_type: Option<String>,
    pub(super) bytes: Bytes,
}

/// One account's client.
pub(crate) struct Api {
    http: Client,
    /// For the addresses of videos, which WeChat names.
    videos: Client,
    account: Account,
    token: AccessToken<Failure>,
}

/// A response's JSON, unless it is an error.
fn checked(json: Value) -> Result<Value, Failure> {
    match json["errcode"].as_i64() {
        None | Some(0) if json.is_object() => Ok(json),
        Some(code) => Err(Failure::Code(code)),
        None => {
            let why = "WeChat's response is not JSON";
            Err(Failure::Temporary(
                Problem::new(Scope::Request, why, "Check the bridge's URL and outbound_proxy"),
                Duration::ZERO,
            ))
        }
    }
}

fn check_status(status: StatusCode, retry_after: Option<Duration>) -> Result<(), Failure> {
    if status.is_success() {
        return Ok(());
    }
    let why = Problem::of_status(Scope::Request, format!("WeChat returned {status}"), status);
    Err(Failure::Temporary(why, retry_after.unwrap_or_default()))
}

impl Api {
    pub(crate) fn new(service: &WeChat, account: &Account) -> Result<Self, String> {
        let client = |allows_private| {
            Client::new(
                service.network(),
                Profile::vendor(vendors(&service.options, allows_private), STALL_TIMEOUT),
            )
        };
        let (http, videos) = (client(true)?, client(account.url.is_some())?);
        Ok(Self { http, videos, account: account.clone(), token: AccessToken::default() })
    }

    async fn ask(&self, request: RequestBuilder) -> Result<Value, Failure> {
        let answer = outbound::ask(&self.http, request).await?;
        check_status(answer.status, answer.retry_after).and_then(|()| checked(answer.json))
    }

    pub(super) fn is_for(&self, account: &Account) -> bool {
        self.account == *account
    }

    fn url(&self, path: &str) -> String {
        format!("{}/cgi-bin/{path}", self.account.url.as_deref().unwrap_or(URL))
    }

    /// The access token, unless that is the `rejected` one. Asking for one does not invalidate that of another node.
    pub(crate) async fn access_token(&self, rejected: Option<&str>) -> Result<String, Failure> {
        let fetch = async {
            let Account { app_id, secret, .. } = &self.account;
            let body = json!({ "grant_type": "client_credential", "appid": app_id, "secret": secret, "force_refresh": false });
            let json = match self.ask(post(self.url("stable_token")).json(&body)).await {
                Err(Failure::Code(code)) => return Err(Failure::NoToken(code)),
                json => json?,
            };
            let token = json["access_token"]
                .as_str()
                .ok_or_else(|| "WeChat returned no access token".to_owned())?;
            Ok((
                token.to_owned(),
                Duration::from_secs(json["expires_in"].as_u64().unwrap_or(7_200)),
            ))
        };
        self.token.get(rejected, fetch).await
    }

    /// Makes a request with the access token, and once more with a new one if that is rejected.
    async fn call<T, F: Future<Output = Result<T, Failure>>>(
        &self,
        request: RequestBuilder,
        send: impl Fn(RequestBuilder) -> F,
    ) -> Result<T, Failure> {
        let with = |token: &str| {
            let request =
                request.try_clone().ok_or_else(|| "the request cannot be built".to_owned())?;
            Ok::<_, String>(request.query(&[("access_token", token)]))
        };
        let token = self.access_token(None).await?;
        match send(with(&token)?).await {
            Err(Failure::Code(40001 | 40014 | 42001)) => {}
            result => return result,
        }
        let token = self.access_token(Some(&token)).await?;
        send(with(&token)?).await
    }

    /// Sends a follower a message of this type.
    pub(super) async fn send(
        &self,
        openid: &str,
        kind: &str,
        content: Value,
    ) -> Result<(), Failure> {
        let body = json!({ "touser": openid, "msgtype": kind, kind: content });
        self.call(post(self.url("message/custom/send")).json(&body), |it| self.ask(it))
            .await
            .map(drop)
    }

    /// Uploads a picture whose media type is `image/` and this; returns its ID.
    pub(super) async fn upload(&self, format: &str, bytes: &[u8]) -> Result<String, Failure> {
        let boundary = format!("{:032x}", rand::random::<u128>());
        let head = format!(
            "--{boundary}\r\nContent-Disposition: form-data; name=\"media\"; filename=\"image.{}\"\r\nContent-Type: image/{format}\r\n\r\n",
            format.replace("jpeg", "jpg"),
        );
        let body = [head.as_bytes(), bytes, format!("\r\n--{boundary}--\r\n").as_bytes()].concat();
        let request = post(self.url("media/upload")).query(&[("type", "image")]);
        let request =
            request.header(CONTENT_TYPE, format!("multipart/form-data; boundary={boundary}"));
        let json = self.call(request.body(body), |it| self.ask(it)).await?;
        Ok(json["media_id"]
            .as_str()
            .ok_or_else(|| "WeChat returned no media ID".to_owned())?
            .to_owned())
    }

    /// Fetches what a follower sent.
    pub(super) async fn download(&self, id: &str) -> Result<Media, Failure> {
        let request = get(self.url("media/get")).query(&[("media_id", id)]);
        let json = match self.call(request, |it| fetch(&self.http, it)).await? {
            Ok(media) => return Ok(media),
            Err(json) => json,
        };
        // For a video, the response holds a URL instead of the bytes.
        let url =
            json["video_url"].as_str().ok_or_else(|| "WeChat returned no media".to_owned())?;
        let media = fetch(&self.videos, get(url)).await?;
        media.map_err(|_| "WeChat returned no video".to_owned().into())
    }
}

/// The bytes of a response, or its JSON.
async fn fetch(http: &Client, request: RequestBuilder) -> Result<Result<Media, Value>, Failure> {
    let mut response = http.send(request).await?;
    check_status(response.head.status(), response.retry_after())?;
    let content_type = response.head.headers().get(CONTENT_TYPE).and_then(|it| it.to_str().ok());
    let content_type =
        content_type.and_then(|it| it.split(';').next()).map(|it| it.trim().to_owned());
    let body = response.read(MAX_WECHAT_MEDIA_BYTES).await?;
    match serde_json::from_slice(&body) {
        Ok(json @ Value::Object(_)) => checked(json).map(Err),
        _ => Ok(Ok(Media { content_type, bytes: body })),
    }
}
