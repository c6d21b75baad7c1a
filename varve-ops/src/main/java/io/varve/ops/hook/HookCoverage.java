// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

import io.varve.api.hook.Hook;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Glob;
import io.varve.ops.OperationContext;
import io.varve.ops.io.Tool;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/// Compares the patterns of hooks with the VMs, disks and pools that exist.
public final class HookCoverage {
  /// A first word that the shell takes literally.
  private static final Pattern PROGRAM = Pattern.compile("\\s*([\\w./][\\w./+-]*)(?:[\\s;|&]|$)");

  private static final String FIND_PROGRAM =
      "cd \"$1\" && case $2 in */*) test -x \"$2\" ;; *) command -v \"$2\" ;; esac";

  private final OperationContext context;
  private final HookStore store;

  public HookCoverage(OperationContext context) {
    this.context = context;
    this.store = new HookStore(context.home());
  }

  /// The hooks that match nothing. Empty for a caller who sees only some pools.
  public List<Hook> unmatched(Consumer<String> unreadable) {
    return context.caller().pools().isEmpty() ? unmatchedOf(store.list(unreadable)) : List.of();
  }

  public List<Hook> all(Consumer<String> unreadable) {
    return store.list(unreadable);
  }

  public List<Hook> unmatchedOf(List<Hook> hooks) {
    List<Hook> limited = hooks.stream().filter(hook -> hook.match() != null).toList();
    if (limited.isEmpty()) {
      return limited;
    }
    VmDirectory directory = context.internals().vmDirectory();
    List<String> vms = new ArrayList<>();
    directory.list().forEach(vm -> vms.add(vm.name()));
    directory.suspended().forEach(vm -> vms.add(vm.name()));
    List<String> storage = storage();
    return limited.stream()
        .filter(hook -> {
          HookPattern pattern = HookPattern.parse(hook.match());
          return vms.stream().noneMatch(pattern::matchesVm)
              && storage.stream().noneMatch(pattern::matchesStorage);
        })
        .toList();
  }

  private List<String> storage() {
    List<String> all = new ArrayList<>(context.internals().poolNames());
    context.varve().disks().list(null).forEach(disk -> all.add(disk.address()));
    return all;
  }

  /// Whether a hook applies to anything in these pools. Empty if it matches nothing at all.
  ///
  /// @throws IOException if its file is damaged, or others could have written it
  public Optional<Boolean> appliesTo(String hook, Set<String> pools) throws IOException {
    String match = store.require(hook).match();
    if (match == null) {
      return Optional.of(true);
    }
    HookPattern pattern = HookPattern.parse(match);
    List<String> matched =
        Stream.concat(
                context.internals().vmDirectory().list().stream()
                    .filter(vm -> pattern.matchesVm(vm.name()))
                    .flatMap(vm -> vm.disks().stream()),
                storage().stream().filter(pattern::matchesStorage))
            .map(address -> address.replaceFirst("/.*", ""))
            .toList();
    return matched.isEmpty()
        ? Optional.empty()
        : Optional.of(matched.stream().anyMatch(pools::contains));
  }

  /// Describes each of these hooks whose command begins with a program that this host lacks.
  public List<String> missingPrograms(Predicate<Hook> selected) throws IOException {
    List<String> missing = new ArrayList<>();
    for (Hook hook : store.list(context::warn).stream().filter(selected).toList()) {
      missingProgram(hook).ifPresent(missing::add);
    }
    return missing;
  }

  public Optional<String> missingProgram(Hook hook) throws IOException {
    Matcher program = PROGRAM.matcher(Objects.requireNonNullElse(hook.command(), ""));
    return program.lookingAt()
            && !Tool.at(Path.of("/bin/sh"))
                .run("-c", FIND_PROGRAM, "sh", context.home(), program.group(1))
                .ok()
        ? Optional.of(
            "hook '%s' needs %s, which is missing or not executable"
                .formatted(hook.name(), program.group(1)))
        : Optional.empty();
  }

  public static String describe(Hook unmatched) {
    return "hook '%s' never runs: no VM, disk or pool matches '%s'"
        .formatted(unmatched.name(), unmatched.match());
  }

  /// For a request that has taken a VM away. Upkeep fails for such a hook if it is required.
  public void warnOfUnmatched() {
    try {
      for (Hook hook : unmatched(context::warn)) {
        context.warn("%s. Remove it: varve hook remove %s".formatted(describe(hook), hook.name()));
      }
    } catch (VarveException e) {
      context.warn("the patterns of hooks were not checked: " + e.reason());
    }
  }

  void warnOfUnmatched(List<Hook> hooks) {
    try {
      unmatchedOf(hooks).forEach(hook -> context.warn(describe(hook)));
    } catch (VarveException e) {
      context.warn("the patterns of hooks were not checked: " + e.reason());
    }
  }

  /// Renames a VM, and with it the hooks that name only that VM.
  ///
  /// @throws RefusedException before any change, if another hook would stop running for it
  public void renameVm(String vm, String newName) throws IOException {
    renameVm(vm, newName, veto -> context.internals().vmDirectory().rename(vm, newName, veto));
  }

  /// The same for a rename that the hypervisor has caused.
  public void renameVm(VmDirectory.DueRename due) throws IOException {
    renameVm(
        due.name(), due.newName(), veto -> context.internals().vmDirectory().rename(due, veto));
  }

  private void renameVm(String vm, String newName, Consumer<VmDirectory.DiskVeto> rename)
      throws IOException {
    VmDirectory vms = context.internals().vmDirectory();
    List<String> disks =
        vms.list().stream()
            .filter(each -> each.name().equals(vm))
            .flatMap(each -> each.disks().stream())
            .toList();
    List<Hook> own = new ArrayList<>();
    List<Hook> hooks = store.list(context::warn);
    for (Hook hook : hooks) {
      HookPattern pattern = HookPattern.parse(hook.match());
      if (!pattern.matchesVm(vm) || pattern.matchesVm(newName)) {
        continue;
      }
      if (!Glob.isOne(pattern.name())
          && storage().stream().filter(pattern::matchesStorage).allMatch(disks::contains)) {
        own.add(hook);
      } else if (!disks.stream().allMatch(pattern::matchesStorage)) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "hook '%s' would no longer run for VM '%s'".formatted(hook.name(), vm),
            "Choose a name that matches '%s', or change the hook first.".formatted(hook.match()));
      }
    }
    rename.accept((disk, renamed) ->
        hooks.stream()
            .filter(hook -> !own.contains(hook))
            .filter(hook -> {
              HookPattern pattern = HookPattern.parse(hook.match());
              return pattern.matchesStorage(disk) && !pattern.matchesStorage(renamed);
            })
            .findFirst()
            .map(hook -> "hook '%s' would no longer run for it".formatted(hook.name())));
    for (Hook hook : own) {
      store.put(
          new Hook(
              hook.name(),
              hook.on(),
              ScheduleSubject.vm(newName).argument(),
              hook.command(),
              hook.url(),
              hook.timeoutSeconds(),
              hook.required(),
              hook.mail()),
          store.password(hook.name()));
    }
  }
}
