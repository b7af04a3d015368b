//! Generates bindings and invitations, from so few values that they often conflict.

use bytes::Bytes;
use roost_storage::command::Command;
use roost_storage::limits::MAX_METADATA_BYTES;
use roost_storage::users::SignInChange;
use roost_storage::version;

use crate::Generator;

/// The accounts are the numbers below this.
pub const ACCOUNTS: u8 = 4;

impl Generator {
    pub(crate) fn account(&mut self) -> u128 {
        self.rng.below(ACCOUNTS.into()) as u128
    }

    pub(crate) fn sign_in(&mut self) -> Command {
        if self.known.state_version >= version::SAFE_DEFAULTS && self.rng.chance(30)
            || self.invalid_chance(5)
        {
            let (user, device) = self.device();
            let (token, access) =
                (Bytes::from_static(b"token"), self.text(MAX_METADATA_BYTES).into());
            return Command::SignIn { user, change: SignInChange::Push { device, token, access } };
        }
        let usual = || Bytes::from_static(b"invited");
        let change = match self.rng.below(6) {
            0 | 1 => SignInChange::Bind(self.account()),
            2 => SignInChange::Unbind,
            _ => SignInChange::Invitations {
                old: self.maybe(40, |_| usual()),
                new: self.maybe(80, |this| match this.rng.chance(75) {
                    true => usual(),
                    false => this.text(MAX_METADATA_BYTES).into(),
                }),
            },
        };
        Command::SignIn { user: self.user(), change }
    }
}
