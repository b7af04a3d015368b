//! Helpers that write the wire forms of enums and structs.

/// Declares an enum that is serialized as a string.
macro_rules! text_enum {
    ($(#[$doc:meta])* $name:ident { $($(#[$variant_doc:meta])* $variant:ident = $text:literal,)* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
        pub enum $name {
            $($(#[$variant_doc])* #[serde(rename = $text)] $variant,)*
        }

        impl $name {
            /// All values.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// The value's text on the wire.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $text,)* }
            }

            /// The value with this text.
            pub fn from_text(text: &str) -> Option<Self> {
                match text { $($text => Some(Self::$variant),)* _ => None }
            }
        }

        // Not derived: utoipa does not see a `rename` that comes from a macro's argument.
        #[cfg(feature = "schema")]
        crate::impl_schema!($name, stringify!($name), crate::wire::schema::one_of([$($text),*]));

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(self.as_str())
            }
        }
    };
}
pub(crate) use text_enum;

/// Serializes a struct whose keys depend on its values, which `derive` cannot do. Every field must be listed:
///
/// - `name` is always written, `name(if set)` unless it has its default, and `name(never)` not at all.
/// - `name(as entry)` is written as `entry`, an optional pair of a key and a value.
macro_rules! serialize_fields {
    ($this:ident, $serializer:ident; $($field:ident $(($($how:tt)*))?,)*) => {{
        let Self { $($field: _,)* } = $this;
        let len = 0 $(+ usize::from(serialize_fields!(@entry $this $field $($($how)*)?).is_some()))*;
        let mut map = $serializer.serialize_map(Some(len))?;
        $(if let Some((key, value)) = &serialize_fields!(@entry $this $field $($($how)*)?) {
            serde::ser::SerializeMap::serialize_entry(&mut map, *key, value)?;
        })*
        serde::ser::SerializeMap::end(map)
    }};
    (@entry $this:ident $field:ident) => { Some((stringify!($field), &$this.$field)) };
    (@entry $this:ident $field:ident if set) => {
        crate::wire::serialize::Optional::is_set(&$this.$field).then_some((stringify!($field), &$this.$field))
    };
    (@entry $this:ident $field:ident as $entry:ident) => { $entry };
    (@entry $this:ident $field:ident never) => { None::<(&str, ())> };
}
pub(crate) use serialize_fields;

/// A field that is left out while it has its default.
pub(crate) trait Optional {
    fn is_set(&self) -> bool;
}

impl Optional for bool {
    fn is_set(&self) -> bool {
        *self
    }
}

impl Optional for u64 {
    fn is_set(&self) -> bool {
        *self > 0
    }
}

impl<T> Optional for Option<T> {
    fn is_set(&self) -> bool {
        self.is_some()
    }
}

impl<T> Optional for Vec<T> {
    fn is_set(&self) -> bool {
        !self.is_empty()
    }
}

impl<K, V> Optional for std::collections::BTreeMap<K, V> {
    fn is_set(&self) -> bool {
        !self.is_empty()
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
pub(crate) fn is_zero(number: &u64) -> bool {
    *number == 0
}
