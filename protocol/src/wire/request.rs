//! Declares a request's fields once, for the encoder, the OpenAPI schema and the validating decoder.
//!
//! A request whose fields depend on each other, or have a type of their own, implements `FromFields` by hand.

/// Declares a request struct. Each field is `name: kind`, and each `@kind` rule below gives a kind's Rust type, serde
/// attribute, schema attribute and method of `Fields`. The caller imports `CompactString` and `schema` if its kinds use them.
macro_rules! request {
    (@kind $state:tt id) => {
        request!(@field $state [CompactString] [] [value_type = schema::Id] id());
    };
    (@kind $state:tt client_id) => {
        request!(@field $state [CompactString] [] [value_type = schema::ClientId] id());
    };
    (@kind $state:tt optional_id) => {
        request!(@field $state [Option<CompactString>] [skip_serializing_if = "Option::is_none"] [value_type = schema::Id] optional_id());
    };
    (@kind $state:tt users) => {
        request!(@field $state [Vec<CompactString>] [] [value_type = schema::Users] ids());
    };
    (@kind $state:tt seq) => {
        request!(@field $state [u64] [] [value_type = schema::Seq] u64());
    };
    (@kind $state:tt number) => {
        request!(@field $state [u64] [] [] u64());
    };
    (@kind $state:tt optional_number) => {
        request!(@field $state [Option<u64>] [skip_serializing_if = "Option::is_none"] [nullable = false] optional_u64());
    };
    (@kind $state:tt flag) => {
        request!(@field $state [bool] [skip_serializing_if = "std::ops::Not::not"] [default = false] flag());
    };
    (@kind $state:tt optional_flag) => {
        request!(@field $state [Option<bool>] [skip_serializing_if = "Option::is_none"] [nullable = false] optional_flag());
    };
    (@kind $state:tt true_by_default) => {
        request!(@field $state [bool] [] [required = false, default = true] flag_or_true());
    };
    (@kind $state:tt page_cursor) => {
        request!(@field $state [Option<CompactString>] [skip_serializing_if = "Option::is_none"] [value_type = String] optional_id());
    };
    (@kind $state:tt page_limit) => {
        request!(@field $state [Option<u32>] [skip_serializing_if = "Option::is_none"] [value_type = schema::PageLimit] optional_u32());
    };
    (@kind $state:tt optional_text($schema:ident, $max:ident)) => {
        request!(@field $state [Option<CompactString>] [skip_serializing_if = "Option::is_none"] [value_type = schema::$schema] optional_text($max));
    };
    (@kind $state:tt label) => {
        request!(@field $state [Option<Label>] [skip_serializing_if = "Option::is_none"] [value_type = schema::LabelText] label());
    };
    (@kind $state:tt word($type:ident)) => {
        request!(@field $state [$type] [] [] word($type::from_text));
    };

    // Adds the current field to the declarations and to the decoder.
    (@field ($head:tt [$($declared:tt)*] [$($decoded:tt)*] [$($doc:tt)*] $field:ident $($rest:tt)*)
        [$($type:tt)+] [$($($serde:tt)+)?] [$($($schema:tt)+)?] $method:ident $arguments:tt) => {
        request!(@next $head
            [$($declared)* $($doc)* $(#[serde($($serde)+)])? $(#[cfg_attr(feature = "schema", schema($($schema)+))])?
                pub $field: $($type)+,]
            [$($decoded)* $field $method $arguments]
            $($rest)*);
    };
    (@next $head:tt $declared:tt $decoded:tt $(#$doc:tt)* $field:ident: $kind:ident $(($($argument:tt)*))?, $($rest:tt)*) => {
        request!(@kind ($head $declared $decoded [$(#$doc)*] $field $($rest)*) $kind $(($($argument)*))?);
    };
    (@next [$(#$attribute:tt)* $name:ident] [$($declared:tt)*] [$($field:ident $method:ident ($($argument:expr)?))*]) => {
        #[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
        #[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
        $(#$attribute)*
        #[non_exhaustive]
        pub struct $name { $($declared)* }

        impl crate::wire::fields::FromFields for $name {
            fn from_fields(fields: &mut crate::wire::fields::Fields<'_>) -> Result<Self, crate::wire::fields::Refusal> {
                Ok(Self { $($field: fields.$method(stringify!($field) $(, $argument)?)?,)* })
            }
        }
    };
    ($(#$attribute:tt)* pub struct $name:ident { $($fields:tt)* }) => {
        request!(@next [$(#$attribute)* $name] [] [] $($fields)*);
    };
}
pub(crate) use request;
