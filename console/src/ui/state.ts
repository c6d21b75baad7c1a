// SPDX-License-Identifier: Apache-2.0
import { type ChangeEvent, useState } from "react";
import { useSearchParams } from "wouter";

/** The state of a text input, and the properties that bind it. It follows `initial` until edited. */
export function useText(initial = "") {
  const [edited, setValue] = useState<string>();
  const value = edited ?? initial;
  const onChange = (
    event: ChangeEvent<HTMLInputElement | HTMLSelectElement | HTMLTextAreaElement>,
  ) => setValue(event.target.value);
  return [value.trim(), { value, onChange }] as const;
}

/** The same for a checkbox. */
export function useFlag(initial = false) {
  const [edited, setChecked] = useState<boolean>();
  const checked = edited ?? initial;
  const onChange = (event: ChangeEvent<HTMLInputElement>) => setChecked(event.target.checked);
  return [checked, { checked, onChange }] as const;
}

type Changes = Record<string, string | string[] | undefined>;

/** View state in the URL's query, so that it can be shared and reloaded. */
export function useUrlState() {
  const [params, setParams] = useSearchParams();
  function change(changes: Changes, history: "push" | "replace" = "replace") {
    const next = new URLSearchParams(params);
    for (const [name, value] of Object.entries(changes)) {
      next.delete(name);
      for (const each of [value].flat()) if (each) next.append(name, each);
    }
    setParams(next, { replace: history === "replace" });
  }
  return [params, change] as const;
}
