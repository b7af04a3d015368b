//! Demo users: the two users of one visit to the chat page.
//!
//! An ID is a name plus a random part, so that it never collides with a real user's.

use rand::RngExt as _;
use roost_storage::model::UserId;

const PREFIX: &str = "demo-";
/// No vowels or digits, so that no word or number can form.
const LETTERS: &[u8] = b"bcdfghjkmnpqrstvwxz";
const RANDOM_LETTERS: usize = 12;

/// Generates a visit's users, with their display names.
pub(crate) fn generate() -> Vec<(UserId, String)> {
    let mut random = rand::rng();
    let letter = |_| char::from(LETTERS[random.random_range(0..LETTERS.len())]);
    let visit: String = (0..RANDOM_LETTERS).map(letter).collect();
    let person = |name: &str| {
        let id = format!("{PREFIX}{visit}-{}", name.to_lowercase());
        Some((UserId::new(id).ok()?, name.to_owned()))
    };
    ["Ada", "Bo"].into_iter().filter_map(person).collect()
}

/// A demo user's display name; `None` for other users.
pub fn name(user: &UserId) -> Option<String> {
    let (visit, name) = user.as_str().strip_prefix(PREFIX)?.split_once('-')?;
    let is_generated =
        visit.len() == RANDOM_LETTERS && visit.bytes().all(|letter| LETTERS.contains(&letter));
    let mut letters = name.chars();
    let first = letters.next().filter(|_| is_generated)?;
    Some(first.to_uppercase().chain(letters).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_people_of_two_visits_are_different_and_have_names() {
        let (one, other) = (generate(), generate());
        assert_eq!(one.len(), 2);
        assert!(one.iter().all(|person| !other.contains(person)));
        for (user, called) in one {
            assert_eq!(name(&user), Some(called));
        }
    }

    #[test]
    fn nobody_else_is_a_demo_user() {
        for user in ["ada", "demo-ada", "demo-bcdf-ada", "demo-alice-in-wonder-ada", "demo-"] {
            assert_eq!(name(&UserId::new(user).unwrap()), None, "{user}");
        }
    }
}
