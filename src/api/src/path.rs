//! URL path templates for API routes, and percent-encoding of their parameters.

use std::fmt::Display;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// A route's path with `N` parameters, such as `/v1/users/{user}`.
#[derive(Debug, Clone, Copy)]
pub struct PathTemplate<const N: usize>(&'static str);

impl<const N: usize> PathTemplate<N> {
    /// A constant with the wrong `N` does not compile.
    pub(crate) const fn new(template: &'static str) -> Self {
        let (mut rest, mut parameters) = (template.as_bytes(), 0);
        while let [first, tail @ ..] = rest {
            parameters += (*first == b'{') as usize;
            rest = tail;
        }
        assert!(parameters == N, "the path has another number of parameters");
        Self(template)
    }

    /// The path with these values, escaped, in place of its parameters.
    pub fn fill(self, values: [&dyn Display; N]) -> String {
        let mut values = values.iter();
        let segments = self.0.split('/').map(|segment| match segment.starts_with('{') {
            true => escape(&values.next().expect("`new` counted the parameters").to_string()),
            false => segment.to_owned(),
        });
        segments.collect::<Vec<_>>().join("/")
    }
}

impl<const N: usize> From<PathTemplate<N>> for &'static str {
    fn from(path: PathTemplate<N>) -> Self {
        path.0
    }
}

/// Escapes a path segment or a query parameter's value: everything but the unreserved characters of RFC 3986.
pub fn escape(value: &str) -> String {
    const WITH_DOTS: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'~');
    const RESERVED: &AsciiSet = &WITH_DOTS.remove(b'.');
    // `.` and `..` would name another path.
    utf8_percent_encode(value, if value.len() > 2 { RESERVED } else { WITH_DOTS }).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_are_filled_in_order_and_escaped() {
        let path = PathTemplate::new("/a/{id}/b/{seq}/c");
        assert_eq!(path.fill([&"g-0-1a", &7]), "/a/g-0-1a/b/7/c");
        assert_eq!(path.fill([&"a/b?c d", &".."]), "/a/a%2Fb%3Fc%20d/b/%2E%2E/c");
        assert_eq!(path.fill([&"{seq}", &"ü"]), "/a/%7Bseq%7D/b/%C3%BC/c");
    }
}
