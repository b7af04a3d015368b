//! The [`Requests`] trait, which executes any operation.

use std::future::Future;

use roost_protocol::{Operation, Request, Response};

use crate::error::ClientError;

/// The operations of a node, the same on a [`Connection`](crate::Connection) and a [`Client`](crate::Client).
///
/// ```no_run
/// # async fn run(client: roost_client::Client) -> Result<(), roost_client::ClientError> {
/// use roost_client::Requests as _;
/// use roost_client::protocol::{build, current::History};
///
/// let replies = client.request(build!(History { conversation: "g-0-1".into(), thread: Some(7) })).await?;
/// println!("{} replies", replies.messages.len());
/// # Ok(()) }
/// ```
pub trait Requests: Sync {
    /// Executes any request.
    fn execute(
        &self,
        request: Request,
    ) -> impl Future<Output = Result<Response, ClientError>> + Send;

    /// Executes an operation, whose type determines that of its response.
    fn request<O: Operation>(
        &self,
        operation: O,
    ) -> impl Future<Output = Result<O::Response, ClientError>> + Send {
        let call = self.execute(operation.into());
        async move { O::response(call.await?).ok_or_else(wrong_response) }
    }
}

pub(crate) fn wrong_response() -> ClientError {
    ClientError::Protocol("a response to a different operation".into())
}
