// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.seed;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.view.VmTemplates;
import io.varve.ops.OperationContext;
import io.varve.ops.files.GuestProbe;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;

/// Refuses a seed for a guest that visibly would not read it.
public record CloudInitCheck(OperationContext context) implements VmTemplates.GuestCheck {
  /// A program that shows that `/usr` is not another file system.
  private static final String SYSTEM = "/usr/bin/env";

  /// Other programs read a NoCloud seed too.
  private static final List<String> READERS =
      List.of(
          "/usr/bin/cloud-init",
          "/usr/local/bin/cloud-init",
          "/usr/sbin/tiny-cloud",
          "/sbin/tiny-cloud",
          "/usr/bin/coreos-cloudinit");

  @Override
  public void require(List<DiskAddress> snapshot) {
    List<String> paths = new ArrayList<>(READERS);
    paths.addAll(List.of(SYSTEM, GuestEdits.CLOUD_INIT_DISABLED));
    Set<String> found =
        snapshot.stream()
            .flatMap(disk -> GuestProbe.find(context, disk, paths).stream())
            .findFirst()
            .orElse(Set.of());
    if (found.contains(GuestEdits.CLOUD_INIT_DISABLED)) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "cloud-init is disabled in the guest, so the clones would not get their identity",
          "Add `sysprep`, which enables it again.");
    }
    if (found.contains(SYSTEM) && Collections.disjoint(found, READERS)) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "the guest has no cloud-init, so the clones would not get their identity",
          "Use `sysprep`, alone or with `sshKeys`. For user data, install cloud-init in the"
              + " template.");
    }
  }
}
