// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.relocate;

import io.varve.api.Permission;
import io.varve.engine.model.RescanReport;
import io.varve.engine.text.Names;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.vm.VmBackup;
import io.varve.ops.OperationContext;
import io.varve.ops.auth.Authorization;
import io.varve.ops.machine.LibvirtDomains;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/// Adds the pools that a domain runs from, and that its home does not have, as after a
/// reinstallation.
public final class LostPools {
  private LostPools() {}

  /// @param name of a VM or a domain
  public static void addThoseOf(String name, OperationContext context) throws IOException {
    VmDirectory directory = context.internals().vmDirectory();
    Optional<VmDirectory.Guest> guest =
        Names.isValid(name) ? directory.guest(name) : Optional.empty();
    if (guest.isPresent() && !context.internals().mirrors().placement(name).isInPlace()) {
      return;
    }
    List<String> addresses =
        guest
            .map(each -> List.of(each.address()))
            .orElseGet(() -> new LibvirtDomains(context).search(name));
    for (String address : addresses) {
      addThoseAt(address, name, context);
    }
  }

  /// @return false if there is none
  public static boolean addThoseAt(String address, String name, OperationContext context)
      throws IOException {
    // Another step reports an image that is missing.
    List<VmBackup.Source> existing =
        context.internals().mirrors().sources(address).stream()
            .filter(each -> Files.exists(Path.of(each.description())))
            .toList();
    boolean added = false;
    for (Path image : AdoptionPool.images(existing, List.of())) {
      Path root = context.internals().unknownPoolOf(image).orElse(null);
      if (root != null) {
        Authorization.require(context.caller(), Permission.ADMINISTER, "a new pool");
        RescanReport report = context.varve().pools().rescan(root);
        context.concerns(report.pool());
        added = true;
        context.warn(
            "added pool %s in %s, which has the disks of %s".formatted(report.pool(), root, name));
      }
    }
    return added;
  }
}
