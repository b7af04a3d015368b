//! Serves the built-in web pages (chat, chat demo, admin console, API reference) and the JavaScript SDK.
//!
//! The static [`files`] of `web/` and `sdk/js` are embedded in the binary. Single-use [`links`] sign a browser in as
//! demo users or as an administrator, and people use [`sign_in`]. Under `roost dev`, the chat page can list and kill nodes ([`dev`]).

pub(crate) mod dev;
pub(crate) mod files;
mod gzip;
pub(crate) mod links;
pub(crate) mod sign_in;
