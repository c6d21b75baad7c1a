// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Buildable;
import io.varve.api.Doc;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Rehearses the restore of a host with temporary VMs, on an isolated network.")
@Buildable
public record DrillHost(
    @Doc("A backup repository as `repo::NAME`, or a pool of replicas. It is only read.")
        String source,
    @Doc("The pool for the temporary disks.") String pool,
    @Doc("Patterns of names to leave out, such as `test-*`.") List<String> except,
    @Doc("Only the VMs of these hosts; required if the source has those of several.")
        List<String> fromHost,
    @Doc("Use the last snapshots that were taken until this time.") @Nullable Instant before,
    @Doc("For a bucket: read it as it was at this time.") @Nullable Instant asOf,
    @Doc("The URI of libvirt; by default `qemu:///system`, or else that of virsh.")
        @Nullable String libvirt,
    @Doc(
            "A regular expression to wait for on each serial console. By default, the pattern of"
                + " the VM's own boot test, or else its guest agent.")
        @Nullable String pattern,
    @Doc("How long to wait for each guest; `5min` by default.") @Nullable String timeout,
    @Doc(
            "The memory of the guests that run together, such as `16G`; by default three quarters"
                + " of what is available.")
        @Nullable String memory) {
  public static DrillHostBuilder of(String source, String pool) {
    return DrillHostBuilder.builder().source(source).pool(pool);
  }
}
