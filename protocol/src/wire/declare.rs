//! Declares a struct's fields once, for serde, `Default`, the OpenAPI schema and a request's validating decoder.
//!
//! A request whose fields depend on each other, or have a type of their own, implements `FromFields` by hand.

/// Declares a struct of the protocol. Each field is `name: kind`, and each `@kind` rule below gives a kind's Rust type, serde
/// attribute, schema attribute and method of `Fields`. The caller imports `BTreeMap`, `CompactString` and `schema` if its kinds use them.
macro_rules! wire_struct {
    (@kind $state:tt id) => {
        wire_struct!(@field $state [CompactString] [] [value_type = schema::Id] id());
    };
    (@kind $state:tt client_id) => {
        wire_struct!(@field $state [CompactString] [] [value_type = schema::ClientId] id());
    };
    (@kind $state:tt optional_id) => {
        wire_struct!(@field $state [Option<CompactString>] [default, skip_serializing_if = "Option::is_none"] [value_type = schema::Id] optional_id());
    };
    (@kind $state:tt users) => {
        wire_struct!(@field $state [Vec<CompactString>] [] [value_type = schema::Users] ids());
    };
    (@kind $state:tt seq) => {
        wire_struct!(@field $state [u64] [] [value_type = schema::Seq] u64());
    };
    (@kind $state:tt number) => {
        wire_struct!(@field $state [u64] [] [] u64());
    };
    (@kind $state:tt optional_number) => {
        wire_struct!(@field $state [Option<u64>] [default, skip_serializing_if = "Option::is_none"] [nullable = false] optional_u64());
    };
    (@kind $state:tt flag) => {
        wire_struct!(@field $state [bool] [default, skip_serializing_if = "std::ops::Not::not"] [default = false] flag());
    };
    (@kind $state:tt optional_flag) => {
        wire_struct!(@field $state [Option<bool>] [default, skip_serializing_if = "Option::is_none"] [nullable = false] optional_flag());
    };
    (@kind $state:tt true_by_default) => {
        wire_struct!(@field $state [bool] [] [required = false, default = true] flag_or_true());
    };
    (@kind $state:tt page_cursor) => {
        wire_struct!(@field $state [Option<CompactString>] [default, skip_serializing_if = "Option::is_none"] [value_type = String] optional_id());
    };
    (@kind $state:tt page_cursor($max:ident)) => {
        wire_struct!(@field $state [Option<CompactString>] [default, skip_serializing_if = "Option::is_none"] [value_type = String] optional_text($max));
    };
    (@kind $state:tt page_limit) => {
        wire_struct!(@field $state [Option<u32>] [default, skip_serializing_if = "Option::is_none"] [value_type = schema::PageLimit] optional_u32());
    };
    (@kind $state:tt optional_text($schema:ident, $max:ident)) => {
        wire_struct!(@field $state [Option<CompactString>] [default, skip_serializing_if = "Option::is_none"] [value_type = schema::$schema] optional_text($max));
    };
    (@kind $state:tt data) => {
        wire_struct!(@field $state [BTreeMap<CompactString, CompactString>] [default, skip_serializing_if = "BTreeMap::is_empty"] [value_type = schema::Data] texts(crate::wire::limits::MAX_DATA_BYTES));
    };
    (@kind $state:tt label) => {
        wire_struct!(@field $state [Option<Label>] [default, skip_serializing_if = "Option::is_none"] [value_type = schema::LabelText] label());
    };
    (@kind $state:tt word($type:ident)) => {
        wire_struct!(@field $state [$type] [] [] word($type::from_text));
    };
    (@kind $state:tt optional_word($type:ident, $default:tt)) => {
        wire_struct!(@field $state [Option<$type>] [skip_serializing_if = "Option::is_none"] [nullable = false, default = $default] optional_word($type::from_text));
    };

    // These kinds have no method of `Fields`, so `request!` cannot use them.
    (@kind $state:tt plain($($type:tt)+)) => {
        wire_struct!(@field $state [$($type)+] [] [] undecodable());
    };
    (@kind $state:tt number_or($default:expr)) => {
        wire_struct!(@field $state [u64] [] [required] undecodable_or($default));
    };
    (@kind $state:tt described(($($type:tt)+) as $($schema:tt)+)) => {
        wire_struct!(@field $state [$($type)+] [] [value_type = $($schema)+] undecodable());
    };
    (@kind $state:tt defaulted($type:ident)) => {
        wire_struct!(@field $state [$type] [default] [required] undecodable());
    };
    (@kind $state:tt optional($($type:tt)+)) => {
        wire_struct!(@field $state [Option<$($type)+>] [default, skip_serializing_if = "Option::is_none"] [nullable = false] undecodable());
    };
    (@kind $state:tt text($($schema:tt)+)) => {
        wire_struct!(@field $state [CompactString] [] [value_type = $($schema)+] undecodable());
    };
    (@kind $state:tt text_if_set($($schema:tt)+)) => {
        wire_struct!(@field $state [Option<CompactString>] [default, skip_serializing_if = "Option::is_none"] [value_type = $($schema)+] undecodable());
    };
    (@kind $state:tt flag_if_set) => {
        wire_struct!(@field $state [bool] [default, skip_serializing_if = "std::ops::Not::not"] [] undecodable());
    };
    (@kind $state:tt number_if_set) => {
        wire_struct!(@field $state [u64] [default, skip_serializing_if = "crate::wire::serialize::is_zero"] [] undecodable());
    };
    (@kind $state:tt nullable_text) => {
        wire_struct!(@field $state [Option<CompactString>] [] [value_type = Option<String>, required] undecodable());
    };

    // Adds the current field to the declarations and to the decoder.
    (@field ($head:tt [$($declared:tt)*] [$($decoded:tt)*] [$($doc:tt)*] $field:ident $($rest:tt)*)
        [$($type:tt)+] [$($($serde:tt)+)?] [$($($schema:tt)+)?] $method:ident $arguments:tt) => {
        wire_struct!(@next $head
            [$($declared)* $($doc)* $(#[serde($($serde)+)])? $(#[cfg_attr(feature = "schema", schema($($schema)+))])?
                pub $field: $($type)+,]
            [$($decoded)* $field $method $arguments]
            $($rest)*);
    };
    (@next $head:tt $declared:tt $decoded:tt $(#$doc:tt)* $field:ident: $kind:ident $(($($argument:tt)*))?, $($rest:tt)*) => {
        wire_struct!(@kind ($head $declared $decoded [$(#$doc)*] $field $($rest)*) $kind $(($($argument)*))?);
    };
    (@next [request $(#$attribute:tt)* $name:ident] $declared:tt [$($field:ident $method:ident ($($argument:expr)?))*]) => {
        wire_struct!(@next [plain $(#$attribute)* $name] $declared [$($field $method ($($argument)?))*]);

        impl crate::wire::fields::FromFields for $name {
            fn from_fields(fields: &mut crate::wire::fields::Fields<'_>) -> Result<Self, crate::wire::fields::Refusal> {
                Ok(Self { $($field: fields.$method(stringify!($field) $(, $argument)?)?,)* })
            }
        }
    };
    (@next [plain $(#$attribute:tt)* $name:ident] [$($declared:tt)*] [$($field:ident $method:ident $arguments:tt)*]) => {
        #[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
        #[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
        $(#$attribute)*
        #[non_exhaustive]
        pub struct $name { $($declared)* }

        impl Default for $name {
            fn default() -> Self {
                Self { $($field: wire_struct!(@default $method $arguments),)* }
            }
        }
    };
    (@default flag_or_true ()) => { true };
    (@default undecodable_or ($default:expr)) => { $default };
    (@default $method:ident $arguments:tt) => { Default::default() };
    ($(#$attribute:tt)* pub struct $name:ident { $($fields:tt)* }) => {
        wire_struct!(@next [plain $(#$attribute)* $name] [] [] $($fields)*);
    };
}

/// A [`wire_struct!`] that a client sends. Its decoder reads the fields in their order.
macro_rules! request {
    ($(#$attribute:tt)* pub struct $name:ident { $($fields:tt)* }) => {
        wire_struct!(@next [request $(#$attribute)* $name] [] [] $($fields)*);
    };
}

/// A [`wire_struct!`] that a node sends: a response, a push, or a part of one.
macro_rules! response {
    ($(#$attribute:tt)* pub struct $name:ident { $($fields:tt)* }) => {
        wire_struct!(@next [plain #[derive(serde::Deserialize)] $(#$attribute)* $name] [] [] $($fields)*);
    };
}
