// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.ApiException;
import io.varve.api.vm.ResolveVmList;
import io.varve.api.vm.VmGroupOperations;
import io.varve.engine.text.Names;
import java.util.List;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;

/// Accepts a libvirt name that Varve could not keep, such as `Windows 11`, in place of its VM.
///
/// A name that is valid in Varve is never replaced, so that the former name of a renamed VM does
/// not select it for a delete. [OtherKind] names the VM then.
final class DomainNames {
  /// The labels of the arguments that name one VM. [VmListArgument] handles lists.
  private static final Set<String> LABELS =
      Set.of("VM", "VM@NAME", "VM@SNAP", "[POOL/]VM[@SNAP]", "SOURCE[@SNAP]");

  private static final Pattern PLACE_VM_SNAPSHOT = Pattern.compile("(.*/|)([^/@]+)(@[^/]*|)");

  /// The labels of the arguments that name a pool, a disk or a VM.
  private static final Set<String> SUBJECT_LABELS = Set.of("SOURCE", "POOL|DISK|VM");

  private static final Pattern SUBJECT = Pattern.compile("(?:vm:)?([^/:@]+)(@[^/:]*|)");

  private DomainNames() {}

  static void replaceInArguments(Session session, CommandSpec command) {
    for (ArgSpec argument : command.args()) {
      if (LABELS.contains(argument.paramLabel()) && argument.getValue() instanceof String text) {
        Matcher parts = PLACE_VM_SNAPSHOT.matcher(text);
        if (parts.matches()) {
          argument.setValue(parts.group(1) + vm(session, parts.group(2)) + parts.group(3));
        }
      } else if (SUBJECT_LABELS.contains(argument.paramLabel())) {
        if (argument.getValue() instanceof String text) {
          argument.setValue(subject(session, text));
        } else if (argument.getValue() instanceof List<?> texts) {
          argument.setValue(texts.stream().map(each -> subject(session, each.toString())).toList());
        }
      }
    }
  }

  /// Adds `vm:` to a replaced name, because a disk usually has the name of its VM.
  private static String subject(Session session, String text) {
    Matcher parts = SUBJECT.matcher(text);
    if (!parts.matches()) {
      return text;
    }
    String vm = vm(session, parts.group(1));
    return vm.equals(parts.group(1)) ? text : "vm:" + vm + parts.group(2);
  }

  static String vm(Session session, String name) {
    return name.isEmpty() || name.contains("/") || Names.isValid(name)
        ? name
        : lookUp(session, name);
  }

  /// The VM of the domain with this name; the name itself if there is none.
  ///
  /// @throws ApiException if there are several
  static String lookUp(Session session, String name) {
    try {
      List<String> vms =
          session.call(VmGroupOperations.RESOLVE, new ResolveVmList(name, true)).vms();
      return vms.size() == 1 ? vms.getFirst() : name;
    } catch (ApiException e) {
      if (e.problem().code().equals("conflict")) {
        throw e;
      }
      // The command itself reports the cause.
      return name;
    }
  }
}
