// SPDX-License-Identifier: Apache-2.0

import { Button, Skeleton, Stack } from "@mantine/core";
import { type UseQueryResult, useIsMutating } from "@tanstack/react-query";
import { createContext, type ReactNode, use } from "react";
import { ApiError } from "../api/client";
import { type Labels, message } from "../format/message";
import { Brief } from "./Details";
import type { Tone } from "./page";

/** The labels of the surrounding form, which messages use for the fields of its request. */
export const FormLabels = createContext<Labels | undefined>(undefined);

export function Note(props: { tone?: Tone; title?: string; role?: "alert"; children?: ReactNode }) {
  return (
    <div className="note" data-tone={props.tone} role={props.role}>
      {props.title && (
        <strong>
          <Brief>{props.title}</Brief>
        </strong>
      )}
      <div>
        <Brief>{props.children}</Brief>
      </div>
    </div>
  );
}

export function Warnings({ of }: { of: string[] | undefined }) {
  const labels = use(FormLabels);
  return of?.map((text) => (
    <Note key={text} tone="warn">
      {message(text, labels)}
    </Note>
  ));
}

export function ErrorNote({ error }: { error: Error }) {
  const labels = use(FormLabels);
  return (
    <Note tone="bad" role="alert" title={message(error.message, labels)}>
      {error instanceof ApiError && error.cure && message(error.cure, labels)}
    </Note>
  );
}

export function Empty(props: { title: string; children?: ReactNode }) {
  return (
    <div className="empty">
      <div className="name">{props.title}</div>
      <div className="muted">{props.children}</div>
    </div>
  );
}

/**
 * Shows a query's data, or its loading or error state. Data stays while the server is unreachable,
 * which the layout reports, and while an action runs, which may be deleting it. It does not stay
 * after the server has refused the query. Data from an earlier visit or selection is dimmed until
 * the current data has arrived.
 */
export function Loaded<T>(props: { query: UseQueryResult<T>; children: (data: T) => ReactNode }) {
  const { data, error, refetch } = props.query;
  const unreachable = error instanceof ApiError && error.status === 0;
  const acting = useIsMutating() > 0;
  if (data !== undefined && (!error || unreachable || acting)) {
    const { isPlaceholderData, isFetching, isStale, isFetchedAfterMount } = props.query;
    const outdated = isPlaceholderData || (isFetching && isStale && !isFetchedAfterMount);
    return (
      <div className="loaded" aria-busy={outdated}>
        {props.children(data)}
      </div>
    );
  }
  if (error) {
    return (
      <Stack className="padded" align="flex-start">
        <ErrorNote error={error} />
        <Button variant="default" size="xs" onClick={() => refetch()}>
          Retry
        </Button>
      </Stack>
    );
  }
  return (
    <Stack className="padded" gap="sm" role="status" aria-label="Loading">
      {["45%", "85%", "70%"].map((width) => (
        <Skeleton key={width} height={14} width={width} />
      ))}
    </Stack>
  );
}
