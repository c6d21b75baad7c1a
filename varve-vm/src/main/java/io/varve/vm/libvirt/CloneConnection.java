// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import io.varve.vm.qmp.GuestShell;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.security.SecureRandom;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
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
    List<Element> former = DomainInterfaces.of(original);
    for (int i = 0; i < own.size(); i++) {
      DomainInterfaces.setLink(
          own.get(i), i >= former.size() || DomainInterfaces.isUp(former.get(i)));
    }
    stored.write(definition);
    for (Element card : own) {
      domain.calls().attach(Xml.text(card));
    }
    return Optional.empty();
  }

  private void runScript(String hostName, InstantSource clock, List<Element> cards)
      throws IOException {
    // The agent's own command for the time needs hwclock, which current distributions omit.
    String time = "@" + clock.instant().plusMillis(500).getEpochSecond();
    List<String> arguments =
        new ArrayList<>(List.of(time, hostName, domain.calls().uuid().replace("-", "")));
    List<Element> former = DomainInterfaces.of(original);
    for (int i = 0; i < cards.size(); i++) {
      String mac = DomainInterfaces.mac(cards.get(i));
      arguments.add((i < former.size() ? DomainInterfaces.mac(former.get(i)) : mac) + "/" + mac);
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
