// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.ApiException;
import io.varve.api.vm.DomainAdoption;
import io.varve.api.vm.PreviewAdoptions;
import io.varve.api.vm.Vm;
import io.varve.api.vm.VmOperations;
import io.varve.api.vm.VmRequest;
import io.varve.cli.Terminal;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/// `--adopt`, and the offer that replaces it in a terminal.
final class AdoptOption {
  private static final String UNCOVERED = "disk-uncovered";

  @Option(
      names = "--adopt",
      description =
          "first move the disks of a libvirt domain into a pool on their file system, without"
              + " asking; creates the pool if there is none")
  boolean given;

  @Spec(Spec.Target.MIXEE)
  @Nullable CommandSpec command;

  private boolean shown;

  /// Sends a request. If it is refused because of disks that an adoption would move, offers that.
  ///
  /// @param request takes the value of the field `adopt`
  /// @return empty if the user declines
  <R> Optional<R> call(Session session, List<String> vms, Function<Boolean, R> request)
      throws IOException {
    return call(session, vms, List.of(), request);
  }

  /// @param exclude the devices that the request leaves out
  <R> Optional<R> call(
      Session session, List<String> vms, List<String> exclude, Function<Boolean, R> request)
      throws IOException {
    try {
      return Optional.of(request.apply(given));
    } catch (ApiException refusal) {
      List<DomainAdoption> plans = given ? List.of() : preview(session, vms, exclude, refusal);
      if (plans.isEmpty()) {
        throw refusal;
      }
      Terminal.Tty tty = session.terminal().tty();
      // In a script, --yes was written for other questions.
      if (!tty.in() || !tty.err() || !session.asks() || session.json()) {
        throw withCommand(refusal);
      }
      shown = true;
      return session.confirmed(offer(session, plans))
          ? Optional.of(request.apply(true))
          : Optional.empty();
    }
  }

  /// Asks a person whether to adopt a VM whose snapshot would otherwise be a backup.
  void offerInsteadOfBackup(Session session, String vm, List<String> exclude) throws IOException {
    if (given || !session.mayAsk() || !isDirect(session, vm)) {
      return;
    }
    try {
      List<DomainAdoption> plans =
          session.call(
              VmOperations.PREVIEW_ADOPTIONS,
              new PreviewAdoptions(List.of(vm), exclude.isEmpty() ? null : exclude));
      shown = true;
      given =
          !plans.isEmpty()
              && session.agrees(
                  offer(session, plans), "Adopt it? Otherwise the snapshot is a backup.");
    } catch (ApiException e) {
      session.note("no adoption is offered: " + e.problem().detail());
    }
  }

  private static boolean isDirect(Session session, String vm) {
    try {
      return Boolean.TRUE.equals(session.call(VmOperations.SHOW, new VmRequest(vm)).vm().direct());
    } catch (ApiException _) {
      // It is a domain's address, or the snapshot reports the same cause.
      return false;
    }
  }

  /// Throws the refusal of the adoption, which would otherwise follow as a second one.
  private static List<DomainAdoption> preview(
      Session session, List<String> vms, List<String> exclude, ApiException refusal) {
    try {
      if (!refusal.is("vm-not-found")
          && !refusal.is(UNCOVERED)
          && !(refusal.is("not-allowed-here")
              && vms.stream().anyMatch(vm -> hasNoDiskInPool(session, vm)))) {
        return List.of();
      }
      return session.call(
          VmOperations.PREVIEW_ADOPTIONS,
          new PreviewAdoptions(vms, exclude.isEmpty() ? null : exclude));
    } catch (ApiException e) {
      // The caller may not adopt, there is no such domain, or a 0.3.0 server lacks the operation.
      if (Set.of(403, 404, 405).contains(e.problem().status()) && !e.is("file-not-found")) {
        return List.of();
      }
      if (refusal.is(UNCOVERED)) {
        // Its fix, an exclusion, works without an adoption.
        throw new ApiException(
            refusal
                .problem()
                .withDetail(
                    refusal.problem().detail()
                        + ". An adoption is refused too: "
                        + e.problem().detail()),
            e);
      }
      throw e;
    }
  }

  private static boolean hasNoDiskInPool(Session session, String vm) {
    Vm known = session.call(VmOperations.SHOW, new VmRequest(vm)).vm();
    return Boolean.TRUE.equals(known.direct())
        || known.disks().stream().allMatch(disk -> disk.disk() == null);
  }

  private ApiException withCommand(ApiException refusal) {
    List<String> words =
        new ArrayList<>(
            Objects.requireNonNull(command).root().commandLine().getParseResult().originalArgs());
    words.add(words.contains("--") ? words.indexOf("--") : words.size(), "--adopt");
    io.varve.api.Problem problem = refusal.problem();
    return new ApiException(
        io.varve.api.Problem.of(
            problem.status(),
            problem.code(),
            problem.detail(),
            (refusal.is(UNCOVERED) ? "To leave a disk out, add --exclude DEVICE. " : "")
                + "To move its disks into a pool first: varve "
                + words.stream().map(ShellWord::of).collect(Collectors.joining(" ")),
            problem.exitCode()),
        refusal);
  }

  private static String offer(Session session, List<DomainAdoption> plans) {
    List<String> lines = new ArrayList<>();
    for (DomainAdoption plan : plans) {
      lines.add(
          "Varve can adopt %s, which moves its disks into pool %s:"
              .formatted(plan.vm(), plan.pool()));
      lines.addAll(details(session, plan));
    }
    lines.subList(0, lines.size() - 1).forEach(session::note);
    return lines.getLast();
  }

  /// The output for an adoption that was done; empty for null.
  List<String> lines(Session session, @Nullable DomainAdoption adoption) {
    List<String> lines = new ArrayList<>();
    if (adoption != null) {
      lines.add("vm %s: adopted into pool %s".formatted(adoption.vm(), adoption.pool()));
      lines.addAll(shown ? List.of() : details(session, adoption));
    }
    return lines;
  }

  private static List<String> details(Session session, DomainAdoption adoption) {
    List<String> lines = new ArrayList<>();
    if (adoption.newDirectory() != null) {
      lines.add("  new pool in " + adoption.newDirectory());
    }
    lines.addAll(RelocationText.details(session, adoption.report()));
    if (!adoption.partial()) {
      lines.add("  to undo it: " + adoption.undo());
    }
    return lines;
  }
}
