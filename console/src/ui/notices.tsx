// SPDX-License-Identifier: Apache-2.0

import { Button, CloseButton } from "@mantine/core";
import { ApiError } from "../api/client";
import { refresh } from "../api/queries";
import { type Labels, message } from "../format/message";
import { Brief, Details } from "./Details";
import type { Tone } from "./page";
import { createStore } from "./store";

/** What an action did. */
export type Notice = {
  text: string;
  /** True if the action did not achieve its purpose. */
  failed?: boolean;
  warnings?: string[] | undefined;
  undo?: (() => Promise<Notice>) | undefined;
};

type Shown = Notice & { id: number; tone: Tone };

const VISIBLE_MILLIS = 6000;
const MOST = 3;
const MOST_WARNINGS = 4;
const store = createStore<Shown[]>([]);
let lastId = 0;

function dismiss(id: number) {
  store.update((all) => all.filter((each) => each.id !== id));
}

/** A notice with a warning or an undo button stays until it is closed. */
export function notify(notice: Notice, labels?: Labels) {
  const id = ++lastId;
  const warnings = [...new Set(notice.warnings)].map((each) => message(each, labels));
  const tone: Tone = notice.failed ? "bad" : warnings.length > 0 ? "warn" : "good";
  store.update((all) => [...all.slice(1 - MOST), { ...notice, warnings, id, tone }]);
  if (tone === "good" && !notice.undo) setTimeout(() => dismiss(id), VISIBLE_MILLIS);
}

export function notifyError(error: Error, labels?: Labels) {
  const warnings = error instanceof ApiError && error.cure ? [error.cure] : [];
  notify({ text: message(error.message, labels), failed: true, warnings }, labels);
}

/** Runs an action that needs no confirmation, and reports its outcome. */
export function perform(action: () => Promise<Notice>): Promise<void> {
  return action().then(notify, notifyError).then(refresh);
}

const lines = (warnings: string[]) =>
  warnings.map((warning) => (
    <div key={warning} className="muted small">
      <Brief>{warning}</Brief>
    </div>
  ));

export function Notices() {
  return (
    <div className="notices" role="status" aria-label="Notifications">
      {store.useValue().map(({ id, tone, text, warnings = [], undo }) => (
        <div key={id} className="card" data-tone={tone}>
          <div className="grow">
            <Brief>{text}</Brief>
            {lines(warnings.slice(0, MOST_WARNINGS))}
            {warnings.length > MOST_WARNINGS && (
              <Details label={`${warnings.length - MOST_WARNINGS} more`}>
                {lines(warnings.slice(MOST_WARNINGS))}
              </Details>
            )}
          </div>
          {undo && (
            <Button
              variant="light"
              size="xs"
              flex="none"
              onClick={() => {
                dismiss(id);
                void perform(undo);
              }}
            >
              Undo
            </Button>
          )}
          <CloseButton aria-label="Dismiss" onClick={() => dismiss(id)} />
        </div>
      ))}
    </div>
  );
}
