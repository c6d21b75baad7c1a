// SPDX-License-Identifier: Apache-2.0
// Formats the server's text for a page. It recognizes only names that the manual promises: commands,
// options, fields and paths. Decisions use codes, never this text.
import { sentence, timestamp } from "./units";

/** The label of the form field for a field of a request, if the form has one. */
export type Labels = (field: string) => string | undefined;

/** Control characters, line separators and the marks that change the direction of text. */
const INVISIBLE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/** A command up to the end of its sentence, or else a request field, an option or a repository. */
const TERM =
  /\b(?:varve|virsh|systemctl|iptables|qemu-img) .*?(?=[.,;] |$)|`(\w+)`|(?<![\w-])--([a-z][a-z-]*)|(?:repository )?repo::(?!NAME)/gm;

/** An option in parentheses, which only tells how to type what the sentence has described. */
const ASIDE = / \(--[a-z][^)]*\)/g;

/** Escapes the characters with which untrusted text could hide or reorder itself or its context. */
export function printable(text: string): string {
  return text.replace(INVISIBLE, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** A message of the API as a sentence. */
export function message(text: string, labels?: Labels): string {
  return plainTerms(
    text.replace(/^(?!libvirt)[a-z](?=[a-z]*:? )/, (first) => first.toUpperCase()),
    labels,
  );
}

/** A text of the API, with the form's labels for its fields and options. */
export function plainTerms(text: string, labels: Labels = () => undefined): string {
  return text
    .split("\n")
    .map(printable)
    .join("\n")
    .replace(ASIDE, "")
    .replace(TERM, (term, field: string | undefined, option: string | undefined) => {
      if (/^(repository )?repo::$/.test(term)) return "repository ";
      const label = field
        ? (labels(field) ?? sentence(field))
        : option && labels(option.replace(/-(.)/g, (_, first: string) => first.toUpperCase()));
      return label ? `“${label}”` : term;
    })
    .replaceAll("`", "");
}

/** The file of a layer, with the first digits of its ID. */
export const LAYER_PATH = /\/\S*\/layers\/([\da-f]{8})[\w-]*\.qcow2/;

/** Only the options whose field has another name. */
const OPTION_LABELS: Record<string, string> = {
  "dest-keep": "History at the destinations",
  except: "VMs to leave out",
  exclude: "Excluded disks",
  keep: "Retention",
  to: "Destination",
};

const OPTION = /(?<![\w-])--([a-z][a-z-]*)/g;

/** A line of authorized_keys, a quoted command, or a command up to the end of its sentence. */
const COMMAND =
  /(^.*command=".*$|'(?:varve|virsh|systemctl|iptables|qemu-img) [^']*'|(?<![\w/-])(?:varve|virsh|systemctl|iptables|qemu-img) .*?(?=[.,;] |\.?$))/m;

/**
 * Prose and commands in turn. The prose has no paths of layers and no options of the command line,
 * and the commands are unchanged.
 */
export function brief(text: string): string[] {
  return text
    .split(COMMAND)
    .map((part, index) =>
      index % 2 === 1
        ? part.replace(/^'(.*)'$/, "$1")
        : part
            .replace(OPTION, (_, name: string) => `“${OPTION_LABELS[name] ?? sentence(name)}”`)
            .replace(new RegExp(LAYER_PATH, "g"), "$1….qcow2"),
    );
}

/** Like `message`, with local times. Not for a fix, whose command may contain a time. */
export function problemText(text: string): string {
  return message(
    text.replace(/\d{4}-\d\d-\d\dT[\d:.]{8,18}Z/g, (time) =>
      Number.isNaN(Date.parse(time)) ? time : timestamp(time),
    ),
  );
}
