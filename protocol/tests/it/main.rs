//! Integration tests of the protocol's types and codecs.

#[cfg(test)]
mod golden;

#[cfg(test)]
mod page_examples;

#[cfg(test)]
mod properties;
