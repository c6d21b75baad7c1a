// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import io.varve.api.system.Protection;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("A registered VM.")
public record Vm(
    @Doc("Its name in Varve.") String name,
    @Doc("How it is reached, such as `libvirt:web` or `qmp:/run/web.qmp`.") String address,
    @Doc("Its run state.") VmStatus status,
    @Doc("The program and version that runs it, if known.") @Nullable String program,
    @Doc("Its disks; the last known ones if it is unreachable.") List<VmDisk> disks,
    @Doc("Its snapshots, oldest first.") List<VmSnapshot> snapshots,
    @Doc("Disks that its snapshots and reverts leave out.") List<ExcludedDisk> excluded,
    @Doc("Why it is unreachable, or which operation on it is unfinished.") @Nullable String problem,
    @Doc("The fix for that problem.") @Nullable String cure,
    @Doc("The host of the cluster that it is on; present if it has a disk in a shared pool.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable String host,
    @Doc("Its id, which a rename does not change; absent until it has a disk in a pool.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable UUID id,
    @Doc(
            "True if its disks stay in place, and its disks in pools are read-only mirrors;"
                + " otherwise absent.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Boolean mirrored,
    @Doc("What upkeep does for it; present only in a list, and if it can be read.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Protection protection,
    @Doc("True if it is backed up directly, so its mirrors get no data; otherwise absent.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Boolean direct,
    @Doc("Present for a clone, in a list and in its details.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable CloneOrigin origin) {

  public Vm withHost(@Nullable String other) {
    return new Vm(
        name,
        address,
        status,
        program,
        disks,
        snapshots,
        excluded,
        problem,
        cure,
        other,
        id,
        mirrored,
        protection,
        direct,
        origin);
  }

  public Vm withProtection(Protection known) {
    return new Vm(
        name, address, status, program, disks, snapshots, excluded, problem, cure, host, id,
        mirrored, known, direct, origin);
  }

  public Vm withOrigin(@Nullable CloneOrigin known) {
    return new Vm(
        name,
        address,
        status,
        program,
        disks,
        snapshots,
        excluded,
        problem,
        cure,
        host,
        id,
        mirrored,
        protection,
        direct,
        known);
  }
}
