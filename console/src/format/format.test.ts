// SPDX-License-Identifier: Apache-2.0

import { expect, test } from "vitest";
import type { Schemas } from "../api/client";
import { command, option } from "./command";
import { findingTitle } from "./finding";
import { brief, message, printable } from "./message";
import { interval, retention } from "./policy";
import { pace, relative, sentence, size } from "./units";

test("sizes have three significant digits", () => {
  const shown = [0, 1023, 1024, 1536, 10_485_760, 1_073_741_000].map(size);
  expect(shown.map((text) => text.replace("\u00a0", " "))).toEqual([
    "0 B",
    "1023 B",
    "1 KiB",
    "1.5 KiB",
    "10 MiB",
    "1 GiB",
  ]);
});

test("a rate comes with the time left, if the total is known", () => {
  expect(pace(1024, 300 * 1024)).toBe("1\u00a0KiB/s, about 5 min left");
  expect(pace(1024, -5)).toBe("1\u00a0KiB/s");
});

test("times are relative in both directions", () => {
  const now = Date.parse("2026-01-10T12:00:00Z");
  expect(relative("2026-01-10T11:59:30Z", now)).toBe("just now");
  expect(relative("2026-01-10T09:00:00Z", now)).toBe("3 h ago");
  expect(relative("2026-01-13T12:00:00Z", now)).toBe("in 3 days");
});

test("identifiers become sentences", () => {
  expect(["stale-replica", "createSnapshot"].map(sentence)).toEqual([
    "Stale replica",
    "Create snapshot",
  ]);
});

test("a command quotes what the shell would interpret", () => {
  expect(
    command("snapshot create", "main/a@b", option("-m", "it's $(x)"), false, option("--x", "")),
  ).toBe("varve snapshot create main/a@b -m 'it'\\''s $(x)'");
});

test("characters that reorder or hide text are escaped", () => {
  expect(printable("a\u202egpj.exe\u2069\n")).toBe("a\\u202egpj.exe\\u2069\\u000a");
  expect(printable("שלום é")).toBe("שלום é");
  expect(command("snapshot files", "/it's\u202e")).toBe("varve snapshot files $'/it\\'s\\u202e'");
});

test("a message has the form's labels for fields and options, except in a command", () => {
  const labels = (field: string) => ({ keep: "Retention", keepAs: "Name" })[field];
  expect(message("write: `keep` 7d or `testBoot` 1w", labels)).toBe(
    "Write: “Retention” 7d or “Test boot” 1w",
  );
  expect(message("Run varve vm revert a@b --keep-as c. Omit --keep-as, not --home.", labels)).toBe(
    "Run varve vm revert a@b --keep-as c. Omit “Name”, not --home.",
  );
  expect(message("Take a compute snapshot (--kind compute).")).toBe("Take a compute snapshot.");
});

test("settings, places and layers are shown in words, except in a command", () => {
  expect(retention("3,24h,12m")).toBe("the last 3, 24 hourly, 12 monthly");
  expect(["1w", "30d"].map(interval)).toEqual(["week", "30 days"]);
  expect(sentence("vm-unavailable")).toBe("VM unavailable");
  expect(message("It is in repo::usb. Run varve vm restore repo::usb/web")).toBe(
    "It is in repository usb. Run varve vm restore repo::usb/web",
  );
  expect(brief("/srv/main/layers/0a1b2c3d-11aa-4bcd.qcow2 is missing")).toEqual([
    "0a1b2c3d….qcow2 is missing",
  ]);
});

test.each([
  [
    "End it: varve vm protect a --off. Then retry.",
    "End it: |varve vm protect a --off|. Then retry.",
  ],
  ["Run 'varve doctor --fix' as root.", "Run |varve doctor --fix| as root."],
  ["/srv/varve is full; --keep sets a limit", "/srv/varve is full; “Retention” sets a limit"],
  ["It is named web--old.", "It is named web--old."],
])("only the commands of a text have options: %s", (text, expected) =>
  expect(brief(text).join("|")).toBe(expected),
);

test("the destination of a finding decides whether it is about a backup", () => {
  const title = (destination: string, message: string) =>
    findingTitle({ code: "replication-failed", destination, message } as Schemas["AttentionItem"]);
  expect(title("repo::usb", "it failed")).toBe("Backup failed");
  expect(title("vault", "the repository of packages is gone")).toBe("Replication failed");
});
