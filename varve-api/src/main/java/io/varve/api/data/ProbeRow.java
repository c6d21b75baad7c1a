// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;
import io.varve.api.snapshot.KindOfSnapshot;

@Doc("One measurement of a probe.")
public record ProbeRow(
    @Doc("The kind of snapshot.") KindOfSnapshot snapshotKind,
    @Doc("When the writes were made.") ProbePhase phase,
    @Doc("True if each write was flushed, false for one flush at the end.") boolean flushEach,
    @Doc("What the writes cost.") IoCounters io) {}
