// SPDX-License-Identifier: Apache-2.0
import { expect, test } from "vitest";
import { alertFields, alertTarget, LOCAL_MAIL } from "./alertHook";
import { ruleCommand, ruleRequest, SYSTEM_LIBVIRT, settingsOf } from "./rule";

const stored = {
  ...settingsOf(undefined),
  keep: "7d",
  to: ["a", "b"],
  away: ["a=14d", "b=7d"],
  destKeep: "30d",
  quiesce: true,
};

test.each([
  [{ bitmaps: true, quiesce: false }, "--unset quiesce --bitmaps"],
  [{ to: ["b"] }, "--to b --away b=7d"],
  [{ to: [] }, "--unset to --unset dest-keep --unset away"],
])("an edit of the rule sends only its changes: %j", (changes, options) => {
  const request = ruleRequest(SYSTEM_LIBVIRT, stored, { ...stored, ...changes });
  expect(ruleCommand(request)).toBe(`varve vm protect --all ${options}`);
});

test("the recipient is read back from a hook, unless its command was edited", () => {
  for (const recipient of ["ops+vm@example.org", "https://example.org/hook"])
    expect(alertFields(alertTarget(recipient, LOCAL_MAIL))).toEqual({
      recipient,
      server: LOCAL_MAIL,
    });
  const { command } = alertTarget("ops@example.org", LOCAL_MAIL);
  expect(alertFields({ command: `${command} --netrc` }).recipient).toBe("");
});
