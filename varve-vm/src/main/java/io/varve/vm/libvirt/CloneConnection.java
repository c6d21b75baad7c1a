// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.vm.qmp.GuestShell;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.security.SecureRandom;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import org.w3c.dom.Element;

/// Gives the guest of a [CloneRestore] its own identity, and then the cards of its definition.
///
/// @param original the definition that the memory was saved with
record CloneConnection(Domain domain, Definition original) {

  private static final int SEED_BYTES = 64;
  private static final int AGENT_SECONDS = 60;
  private static final Duration SCRIPT_LIMIT = Duration.ofMinutes(5);
  private static final Duration UNPLUG_LIMIT = Duration.ofMinutes(1);
  private static final Duration POLL = Duration.ofMillis(50);

  /// See [io.varve.engine.vm.MemoryClone#connect].
  Optional<String> run(String hostName, InstantSource clock) throws IOException {
    StoredDefinition stored = new StoredDefinition(domain);
    List<Element> cards = DomainInterfaces.of(stored.read());
    boolean answered = false;
    try {
      new GuestClock(domain).awaitAgent(Duration.ofSeconds(AGENT_SECONDS));
      answered = true;
      runScript(hostName, clock, cards);
      unplugPlaceholders();
    } catch (IOException e) {
      if (domain.state() == VmState.OFF) {
        throw new VmException(
            "'%s' has stopped before it had its own identity".formatted(domain.name()),
            "Run: varve vm reset %s --resume".formatted(domain.name()),
            e);
      }
      String reason = String.format("%.400s", e.getMessage()).replaceAll("\\p{C}", "?");
      if (cards.isEmpty()) {
        return Optional.of(reason);
      }
      throw new VmException(
          "'%s' runs disconnected, because it could not get its own identity: %s"
              .formatted(domain.name(), reason),
          (answered && !(e instanceof LibvirtException)
                  ? "Correct that in the original"
                  : "The original needs Linux, and a qemu-guest-agent that may run commands."
                      + " Correct that")
              + ", take a new snapshot with --memory, and run: varve vm reset %s --resume --to ORIGINAL@SNAPSHOT. Or delete the clone, and create it with --network none."
                  .formatted(domain.name()),
          e);
    }

    Definition definition = stored.read();
    List<Element> own = DomainInterfaces.of(definition);
    for (Element card : own) {
      DomainInterfaces.setLink(card, former(card).map(DomainInterfaces::isUp).orElse(true));
    }
    stored.write(definition);
    for (Element card : own) {
      domain.calls().attach(Xml.text(card));
    }
    return Optional.empty();
  }

  /// The original's card in the same slot.
  private Optional<Element> former(Element card) {
    return DomainInterfaces.of(original).stream()
        .filter(each -> slot(each).equals(slot(card)))
        .findFirst();
  }

  private static Optional<Map<String, String>> slot(Element card) {
    return Xml.child(card, "address").map(address -> DefinitionDiff.values(address, Set.of()));
  }

  private void runScript(String hostName, InstantSource clock, List<Element> cards)
      throws IOException {
    // The agent's own command for the time needs hwclock, which current distributions omit.
    String time = "@" + clock.instant().plusMillis(500).getEpochSecond();
    List<String> arguments =
        new ArrayList<>(List.of(time, hostName, domain.calls().uuid().replace("-", "")));
    for (Element card : cards) {
      arguments.add(
          DomainInterfaces.mac(former(card).orElse(card)) + "/" + DomainInterfaces.mac(card));
    }
    byte[] seed = new byte[SEED_BYTES];
    new SecureRandom().nextBytes(seed);
    try (InputStream script =
        Objects.requireNonNull(CloneConnection.class.getResourceAsStream("new-identity.sh"))) {
      new GuestShell(command -> domain.calls().agent(command, AGENT_SECONDS))
          .run(
              new String(script.readAllBytes(), StandardCharsets.UTF_8),
              arguments,
              seed,
              SCRIPT_LIMIT);
    }
  }

  /// A driver keeps the address that its card had, so the guest needs new cards.
  private void unplugPlaceholders() throws IOException {
    for (Element card : DomainInterfaces.of(domain.now())) {
      domain.calls().detach(Xml.text(card));
    }
    long start = System.nanoTime();
    while (!DomainInterfaces.of(domain.now()).isEmpty()) {
      if (System.nanoTime() - start > UNPLUG_LIMIT.toNanos()) {
        throw new VmException("the guest does not release its network cards", "");
      }
      Polling.pause(POLL);
    }
  }
}
