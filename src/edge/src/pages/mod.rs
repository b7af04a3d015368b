//! What a browser gets from a node: the chat page, the console and the API's reference, with the JavaScript SDK
//! that they use.
//!
//! The pages are plain files of `web/` and `sdk/js`, in the binary ([`files`]). A link signs one in by itself
//! ([`links`]), as demo users or as an administrator. On `roost dev` the chat page shows the nodes and
//! may kill one ([`dev`]).

pub(crate) mod dev;
pub(crate) mod files;
mod gzip;
pub(crate) mod links;
