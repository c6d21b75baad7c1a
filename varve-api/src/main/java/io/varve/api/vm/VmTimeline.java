// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import java.util.List;

@Doc("The states of a VM in its pools, replicas and backups.")
public record VmTimeline(
    @Doc("The VM.") String vm,
    @Doc("Oldest first.") List<TimelineState> states,
    @Doc("Its destinations, nearest first.") List<TimelineSource> destinations) {}
