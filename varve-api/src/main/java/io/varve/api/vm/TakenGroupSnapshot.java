// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import java.util.List;

@Doc("A snapshot of several VMs that was just taken.")
public record TakenGroupSnapshot(
    @Doc("The snapshot.") String name,
    @Doc("From the pause of the first guest until the last one ran again.") long pauseMicros,
    @Doc("The snapshot of each VM.") List<TakenVmSnapshot> vms) {}
