// SPDX-License-Identifier: Apache-2.0
import { sentence } from "./units";

/** The label of the form field for a field of a request, if the form has one. */
export type Labels = (field: string) => string | undefined;

/** Control characters, line separators and the marks that change the direction of text. */
const INVISIBLE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/** A command up to the end of its sentence, a request field, or an option outside a command. */
const TERM =
  /\b(?:varve|virsh|systemctl|qemu-img) .*?(?=[.,;] |$)|`(\w+)`|(?<![\w-])--([a-z][a-z-]*)/gm;

/** An option in parentheses, which only tells how to type what the sentence has described. */
const ASIDE = / \(--[a-z][^)]*\)/g;

/** Escapes the characters with which untrusted text could hide or reorder itself or its context. */
export function printable(text: string): string {
  return text.replace(INVISIBLE, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** A message of the API as a sentence, with the form's labels for its fields and options. */
export function message(text: string, labels: Labels = () => undefined): string {
  return text
    .split("\n")
    .map(printable)
    .join("\n")
    .replace(/^[a-z](?=[a-z]*:? )/, (first) => first.toUpperCase())
    .replace(ASIDE, "")
    .replace(TERM, (term, field: string | undefined, option: string | undefined) => {
      const label = field
        ? (labels(field) ?? sentence(field))
        : option && labels(option.replace(/-(.)/g, (_, first: string) => first.toUpperCase()));
      return label ? `“${label}”` : term;
    })
    .replaceAll("`", "");
}
