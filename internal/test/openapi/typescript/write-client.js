// Reads the exchanges of TestEachOperationOfTheAPI, and prints a program that compiles only if the generated types accept
// each request and answer, and name each of their fields.

import { readFileSync } from "node:fs";

// Fields with these names hold the user's own JSON, or counters that are not described one by one.
const untyped = ["json", "value", "set", "stats"];

// fieldsOf yields the type of each field within a value.
function* fieldsOf(value, type) {
  if (Array.isArray(value)) {
    for (const item of value) yield* fieldsOf(item, `Field<${type}, number>`);
  } else if (value && typeof value === "object") {
    for (const [name, inner] of Object.entries(value)) {
      const field = `Field<${type}, ${JSON.stringify(name)}>`;
      yield field;
      if (!untyped.includes(name)) yield* fieldsOf(inner, field);
    }
  }
}

function documentsOf({ type, body }) {
  const texts = { "application/json": [body], "application/x-ndjson": body.split("\n") }[type] ?? [];
  return texts.filter(Boolean).map(text => JSON.parse(text));
}

const documents = new Set(), fields = new Set();
function add(message, described) {
  const type = `NonNullable<${described}>["content"]["${message.type}"]`;
  for (const value of documentsOf(message)) {
    documents.add(`(${JSON.stringify(value)}) satisfies ${type};`);
    for (const field of fieldsOf(value, type)) fields.add(`true satisfies Exists<${field}>;`);
  }
}

for (const { method, path, status, request, answer } of JSON.parse(readFileSync(0, "utf8"))) {
  const operation = `paths["${path}"]["${method.toLowerCase()}"]`;
  add(request, `${operation}["requestBody"]`);
  add(answer, `${operation}["responses"][${status === 200 ? 200 : '"default"'}]`);
}
if (!fields.size) throw new Error("the exchanges have no fields");

console.log(`import type { paths } from "./api.js";
type Field<T, Name> = T extends unknown ? Name extends keyof T ? T[Name] : never : never;
type Exists<T> = [T] extends [never] ? false : true;
${[...documents, ...fields].join("\n")}`);
console.error(`${documents.size} requests and answers, with ${fields.size} fields`);
