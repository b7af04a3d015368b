//! Integration tests of the protocol's types and codecs.

#[cfg(test)]
mod samples;

#[cfg(test)]
mod newer;

#[cfg(test)]
mod additions;

#[cfg(test)]
mod added;

#[cfg(test)]
mod golden;

#[cfg(test)]
mod current;

#[cfg(test)]
mod page_examples;

#[cfg(test)]
mod properties;
