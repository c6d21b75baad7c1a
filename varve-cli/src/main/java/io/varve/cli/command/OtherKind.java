// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.ApiException;
import io.varve.api.disk.DiskOperations;
import io.varve.api.disk.ShowChain;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.system.SystemRequest;
import io.varve.api.vm.VmOperations;
import io.varve.api.vm.VmRequest;
import io.varve.engine.DiskAddress;
import io.varve.engine.VarveException;
import io.varve.engine.text.Names;
import io.varve.image.words.ShellWord;
import io.varve.ops.Problems;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;

/// The command that was meant where a disk is named in the place of a VM, or a VM in that of a
/// disk.
final class OtherKind {
  private static final Map<String, String> OF_DISKS =
      Map.of(
          "vm show", "disk show",
          "vm snapshot", "snapshot create",
          "vm revert", "snapshot revert",
          "vm delete", "disk delete",
          "vm clone", "clone fast");

  private static final Map<String, String> OF_VMS =
      Map.of(
          "disk show", "vm show",
          "disk path", "vm show",
          "disk delete", "vm delete",
          "snapshot list", "vm show",
          "snapshot create", "vm snapshot",
          "snapshot revert", "vm revert",
          "snapshot delete", "vm delete",
          "clone fast", "vm clone");

  private OtherKind() {}

  /// The error with that command as its cure; the same error where there is none.
  static RuntimeException named(Session session, CommandSpec spec, RuntimeException error) {
    io.varve.api.Problem problem = Problems.of(error);
    boolean vm = problem.code().equals("vm-not-found");
    if (!vm && !problem.code().equals("disk-not-found")) {
      return error;
    }
    List<String> words =
        spec.commandLine().getParseResult().matchedPositionals().stream()
            .flatMap(word -> word.stringValues().stream())
            .toList();
    if (vm && !words.isEmpty() && Names.isValid(name(words.getFirst()))) {
      String domain = name(words.getFirst());
      String registered = DomainNames.lookUp(session, domain);
      if (!registered.equals(domain)) {
        return withCure(
            error,
            "the domain '%s' is registered as VM '%s'; use that name"
                .formatted(domain, registered));
      }
    }
    String command = spec.qualifiedName().replaceFirst("^varve ", "");
    String other = words.isEmpty() ? null : command(vm, command, words.getFirst());
    if (other == null
        || !isThere(session, vm, name(words.getFirst()))
        || (vm && isDomain(session, name(words.getFirst())))) {
      return error;
    }
    return withCure(
        error,
        "'%s' is a %s: varve %s %s"
            .formatted(name(words.getFirst()), vm ? "disk" : "VM", other, arguments(other, words)));
  }

  private static ApiException withCure(RuntimeException error, String cure) {
    io.varve.api.Problem problem = Problems.of(error);
    return new ApiException(
        io.varve.api.Problem.of(problem.status(), problem.code(), problem.detail(), cure), error);
  }

  /// `vm show` takes no snapshot.
  private static String arguments(String command, List<String> words) {
    return command.equals("vm show")
        ? name(words.getFirst())
        : words.stream().map(ShellWord::of).collect(Collectors.joining(" "));
  }

  private static @Nullable String command(boolean vm, String command, String word) {
    if (vm && word.contains("@") && (command.equals("vm delete") || command.equals("vm show"))) {
      return command.replace("vm ", "snapshot ");
    }
    return (vm ? OF_DISKS : OF_VMS).get(command);
  }

  private static String name(String word) {
    return word.replaceFirst("@.*", "");
  }

  /// A released domain leaves a disk of its name, which it no longer uses.
  private static boolean isDomain(Session session, String name) {
    try {
      return session.call(ProtectionOperations.LIST_DOMAINS, new SystemRequest()).stream()
          .anyMatch(domain -> domain.name().replaceFirst("^[^#]*://[^#]*#", "").equals(name));
    } catch (ApiException _) {
      // Only an administrator may list them. The original error is reported in any case.
      return false;
    }
  }

  private static boolean isThere(Session session, boolean disk, String name) {
    try {
      if (disk) {
        DiskAddress address = DiskAddress.parseDisk(name);
        session.call(
            DiskOperations.SHOW_CHAIN, new ShowChain(address.pool(), address.disk(), null, false));
      } else {
        session.call(VmOperations.SHOW, new VmRequest(name));
      }
      return true;
    } catch (VarveException | ApiException _) {
      // The original error is reported.
      return false;
    }
  }
}
