//! Simplifies derived OpenAPI schemas for readers and client generators: inlines constrained values, merges flattened
//! fields into their object, and unwraps the lines of descriptions.

use std::collections::BTreeMap;

use roost_protocol::schema::{self, Found, INLINE};
use utoipa::openapi::schema::{AdditionalProperties, AllOf, ArrayItems, Object, Schema};
use utoipa::openapi::{Paths, Ref, RefOr};

type SchemasByName = BTreeMap<String, RefOr<Schema>>;

/// The description's named schemas. Also simplifies the parameters of `paths`.
pub(super) fn finish(found: Found, paths: &mut Paths) -> SchemasByName {
    let mut all = SchemasByName::new();
    for (name, schema) in found {
        let known = all.entry(name.clone()).or_insert_with(|| schema.clone());
        assert!(*known == schema, "two types have the schema name `{name}`");
    }
    schema::complete(&mut all);
    let items = paths.paths.values_mut();
    let operations = items.flat_map(|item| {
        [&mut item.get, &mut item.post, &mut item.put, &mut item.patch, &mut item.delete]
    });
    for parameter in operations.flatten().flat_map(|operation| &mut operation.parameters).flatten()
    {
        if let RefOr::T(parameter) = parameter {
            parameter.description.iter_mut().for_each(unwrap_lines);
            parameter.schema.iter_mut().for_each(|schema| simplify(schema, &all));
        }
    }
    let mut named = all.clone();
    named.retain(|name, _| !name.starts_with(INLINE));
    named.values_mut().for_each(|schema| simplify(schema, &all));
    named
}

fn name(reference: &Ref) -> &str {
    reference.ref_location.rsplit('/').next().unwrap_or_default()
}

fn simplify(node: &mut RefOr<Schema>, all: &SchemasByName) {
    if let RefOr::T(Schema::OneOf(choice)) = node
        && let [RefOr::Ref(reference), _null] = choice.items.as_mut_slice()
        && !reference.description.is_empty()
    {
        // An optional field's description belongs to the field.
        choice.description = Some(std::mem::take(&mut reference.description));
    }
    if let RefOr::Ref(reference) = node
        && name(reference).starts_with(INLINE)
        && let Some(RefOr::T(mut value)) = all.get(name(reference)).cloned()
    {
        if let Some(own) = description(&mut value) {
            let both = format!("{} {}", reference.description, own.take().unwrap_or_default());
            *own = Some(both.trim().to_owned()).filter(|text| !text.is_empty());
        }
        *node = RefOr::T(value);
    }
    let schema = match node {
        RefOr::Ref(reference) => return unwrap_lines(&mut reference.description),
        RefOr::T(schema) => schema,
    };
    let inner: Vec<&mut RefOr<Schema>> = match schema {
        Schema::Object(object) => {
            let others = match object.additional_properties.as_deref_mut() {
                Some(AdditionalProperties::RefOr(others)) => Some(others),
                _ => None,
            };
            object.properties.values_mut().chain(others).collect()
        }
        Schema::Array(array) => match &mut array.items {
            ArrayItems::RefOrSchema(items) => vec![items],
            ArrayItems::False => Vec::new(),
        },
        Schema::OneOf(choice) => choice.items.iter_mut().collect(),
        Schema::AnyOf(choice) => choice.items.iter_mut().collect(),
        Schema::AllOf(parts) => parts.items.iter_mut().collect(),
        _ => Vec::new(),
    };
    inner.into_iter().for_each(|node| simplify(node, all));
    if let Schema::AllOf(parts) = schema
        && let Some(object) = merged(parts, all)
    {
        *schema = Schema::Object(object);
    }
    description(schema).into_iter().flatten().for_each(unwrap_lines);
}

/// One object with the fields of all parts, if they are all objects.
fn merged(parts: &AllOf, all: &SchemasByName) -> Option<Object> {
    let mut whole = Object::new();
    whole.description.clone_from(&parts.description);
    for part in &parts.items {
        let mut part = match part {
            RefOr::Ref(reference) => all.get(name(reference))?.clone(),
            RefOr::T(_) => part.clone(),
        };
        simplify(&mut part, all);
        let RefOr::T(Schema::Object(part)) = part else { return None };
        if part.schema_type != whole.schema_type {
            return None;
        }
        whole.properties.extend(part.properties);
        whole.required.extend(part.required);
    }
    Some(whole)
}

fn description(schema: &mut Schema) -> Option<&mut Option<String>> {
    match schema {
        Schema::Object(schema) => Some(&mut schema.description),
        Schema::Array(schema) => Some(&mut schema.description),
        Schema::OneOf(schema) => Some(&mut schema.description),
        Schema::AnyOf(schema) => Some(&mut schema.description),
        Schema::AllOf(schema) => Some(&mut schema.description),
        _ => None,
    }
}

/// Joins the lines of each paragraph of a doc comment.
fn unwrap_lines(text: &mut String) {
    *text = text.split("\n\n").map(|part| part.replace('\n', " ")).collect::<Vec<_>>().join("\n\n");
}
