//! `roost wechat`: bridges to WeChat official accounts, and their followers.

use clap::{Args, Subcommand};
use reqwest::Method;
use roost_api::push::Pause;
use roost_api::wechat::{
    ACCOUNT_PATH, ACCOUNT_PAUSE_PATH, ACCOUNTS_PATH, Binding, FOLLOWER_PATH, FOLLOWERS_PATH,
    Follower, Followers, Held, NewWeChatAccount, WeChatAccount, WeChatAccountSet, WeChatAccounts,
};
use roost_api::{Removed, escape};

use super::output::{json_line, name, note, pretty_json, say, text};
use super::status::failures;
use super::survey::Answer;
use super::target::{Inquiry, Target, dashed};

/// Connect WeChat official accounts
///
/// Each follower becomes a user that talks to the account's user, and is sent its replies. Any node accepts these
/// commands.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  export ROOST_WECHAT_SECRET=… ROOST_WECHAT_TOKEN=… ROOST_WECHAT_AES_KEY=…
  roost wechat set shop --user shop --app-id wx0123456789abcdef --secret SECRET --callback-token TOKEN --aes-key KEY
  roost wechat followers shop --held
  roost wechat bind shop o6_bmjrPTlm6_2sgVt7hMZOPfL2M alice
  roost wechat status")]
pub struct WeChat {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Create a bridge, or replace its settings; the path for WeChat's callbacks is printed
    Set(Box<Set>),
    /// Show the bridges, with the leader's counts and errors
    Status(Inquiry),
    /// List the followers who have written or were bound
    Followers {
        #[command(flatten)]
        account: Named,
        /// Only those whose messages wait for them to write again
        #[arg(long)]
        held: bool,
        /// Print one JSON object per line
        #[arg(long)]
        json: bool,
    },
    /// Make a follower one of a user's devices
    Bind {
        #[command(flatten)]
        account: Named,
        /// The follower's OpenID
        openid: String,
        /// The user
        #[arg(allow_hyphen_values = true, value_parser = dashed::<String>)]
        user: String,
    },
    /// Make a follower its own user again
    Unbind {
        #[command(flatten)]
        account: Named,
        /// The follower's OpenID
        openid: String,
    },
    /// Stop sending replies; callbacks are still stored
    Pause(Named),
    /// Send replies again, also after a restore
    Resume(Named),
    /// Remove a bridge with its credentials; its followers' users stay
    Remove(Named),
}

#[derive(Debug, Args)]
struct Named {
    /// The bridge's name
    name: String,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
struct Set {
    #[command(flatten)]
    account: Named,
    /// The user that followers talk to
    #[arg(long, value_name = "USER")]
    user: String,
    /// The AppID
    #[arg(long, value_name = "ID")]
    app_id: String,
    /// The AppSecret
    #[arg(long, env = "ROOST_WECHAT_SECRET", value_name = "SECRET", hide_env_values = true)]
    secret: String,
    /// The token that WeChat signs callbacks with
    #[arg(long, env = "ROOST_WECHAT_TOKEN", value_name = "TOKEN", hide_env_values = true)]
    callback_token: String,
    /// The EncodingAESKey
    #[arg(long, env = "ROOST_WECHAT_AES_KEY", value_name = "KEY", hide_env_values = true)]
    aes_key: Option<String>,
    /// Also accept unencrypted callbacks, whose signature does not cover their body
    #[arg(long)]
    allow_plain: bool,
    /// Do not ask WeChat whether the AppID and AppSecret work
    #[arg(long)]
    skip_check: bool,
    /// Another base URL for WeChat's API [default: https://api.weixin.qq.com]
    #[allow(rustdoc::bare_urls, reason = "this is help text")]
    #[arg(long, value_name = "URL")]
    url: Option<String>,
}

impl WeChat {
    /// Runs the command.
    pub async fn run(self) -> anyhow::Result<()> {
        match self.action {
            Action::Set(set) => set.run().await?,
            Action::Status(Inquiry { json, target }) => {
                let all = target
                    .at_leader(ACCOUNTS_PATH, |it: &WeChatAccounts| it.leader == Some(it.node))
                    .await?;
                if json {
                    return pretty_json(&all);
                }
                // Any node may refuse callbacks.
                let answers = target.survey().await?;
                all.accounts.iter().for_each(|account| show(account, &answers));
            }
            Action::Followers { account, held, json } => account.list(held, json).await?,
            Action::Bind { account, openid, user } => {
                let path = account.follower(&openid);
                let api = account.target.api()?;
                api.submit::<Follower>(Method::PUT, &path, &Binding { user }).await?;
            }
            Action::Unbind { account, openid } => {
                account.delete(&account.follower(&openid)).await?;
            }
            Action::Pause(account) => account.pause(true).await?,
            Action::Resume(account) => account.pause(false).await?,
            Action::Remove(account) => account.delete(&ACCOUNT_PATH.fill([&account.name])).await?,
        }
        Ok(())
    }
}

impl Set {
    async fn run(self) -> anyhow::Result<()> {
        let Self { account, user, app_id, secret, aes_key, allow_plain, skip_check, url, .. } =
            self;
        let token = self.callback_token;
        let request =
            NewWeChatAccount { user, app_id, secret, token, aes_key, allow_plain, url, skip_check };
        let path = ACCOUNT_PATH.fill([&account.name]);
        let set: WeChatAccountSet =
            account.target.api()?.submit(Method::PUT, &path, &request).await?;
        if let Some(why) = &set.unchecked {
            note!("the credentials are stored, but could not be checked: {}", text(why));
        }
        say!("{}", name(&set.callback));
        Ok(())
    }
}

impl Named {
    fn follower(&self, openid: &str) -> String {
        FOLLOWER_PATH.fill([&self.name, &openid])
    }

    async fn pause(&self, paused: bool) -> anyhow::Result<()> {
        let path = ACCOUNT_PAUSE_PATH.fill([&self.name]);
        self.target.api()?.submit::<Pause>(Method::PUT, &path, &Pause { paused }).await.map(drop)
    }

    async fn delete(&self, path: &str) -> anyhow::Result<()> {
        Ok(self.target.api()?.fetch::<Removed>(Method::DELETE, path).await.map(drop)?)
    }

    async fn list(&self, held: bool, json: bool) -> anyhow::Result<()> {
        let (api, mut after) = (self.target.api()?, Some(String::new()));
        while let Some(from) = after {
            let path = format!("{}?held={held}{from}", FOLLOWERS_PATH.fill([&self.name]));
            let page: Followers = api.fetch(Method::GET, &path).await?;
            for follower in &page.followers {
                let state = match follower.held {
                    None => format!("{} replies allowed", follower.allowance),
                    Some(Held::AllowanceSpent) => "held: the allowance is spent".to_owned(),
                    Some(Held::WindowClosed) => "held: the window is closed".to_owned(),
                    Some(_) => "held: unreachable".to_owned(),
                };
                match json {
                    true => json_line(follower)?,
                    false => say!(
                        "{}  {}  {} waiting  {state}",
                        name(&follower.openid),
                        name(&follower.user),
                        follower.waiting
                    ),
                }
            }
            after = page.next.map(|openid| format!("&after={}", escape(&openid)));
        }
        Ok(())
    }
}

fn show(account: &WeChatAccount, answers: &[Answer]) {
    let failures = failures(answers, "wechat", &account.name);
    let WeChatAccount { delivered, failed, dropped, .. } = account;
    let state = match &account.paused {
        Some(why) => format!("paused: {}", text(why)),
        None if account.credentials_rejected => "its credentials are rejected".to_owned(),
        None if !failures.is_empty() => "failing".to_owned(),
        None => "running".to_owned(),
    };
    say!("{}  {}  {}  {state}", name(&account.name), name(&account.app_id), name(&account.user));
    say!("  {delivered} replies delivered, {failed} failed attempts, {dropped} dropped");
    failures.iter().for_each(|failure| say!("  {failure}"));
    account.last_error.iter().for_each(|why| say!("  last error: {}", text(why)));
}
