// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.BootTest;
import io.varve.engine.vm.VmNetwork;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtConsole;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.ffi.libvirt.LibvirtState;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Element;

/// Runs a transient domain until its guest has booted. libvirt destroys the domain, and deletes its
/// TPM state, when the connection closes, so it does not outlive this process.
final class TestBoot {
  private static final String AGENT = "org.qemu.guest_agent.0";
  private static final Duration POLL = Duration.ofMillis(200);

  /// Before 8.2, QEMU looks for a pseudo-terminal's reader once a second, and discards output until
  /// it has found one.
  private static final Duration READER_CHECK = Duration.ofMillis(1500);

  private static final long QEMU_8_2 = 8_002_000;

  /// How much of the console's latest output is searched.
  private static final int WINDOW = 64 << 10;

  private final LibvirtConnection connection;
  private final Daemon daemon;
  private final BootTest test;
  private final StringBuilder output = new StringBuilder();
  private String consoleFailure = "";

  /// The test has a pattern, or the VM's own definition has the agent's channel.
  private boolean signals;

  private boolean timedOut;

  TestBoot(LibvirtConnection connection, Daemon daemon, BootTest test) {
    this.connection = connection;
    this.daemon = daemon;
    this.test = test;
  }

  /// The result for a VM that must not be booted. See [WithheldItem#preventsTest].
  static Optional<BootTest.Result> refusal(DomainBuilder builder) {
    List<String> missing =
        builder.withheldItems().stream()
            .filter(WithheldItem::preventsTest)
            .map(WithheldItem::label)
            .toList();
    return missing.isEmpty()
        ? Optional.empty()
        : Optional.of(
            new BootTest.Result(
                false,
                "it was not booted, because a test would lack its protection: "
                    + String.join("; ", missing),
                List.of()));
  }

  /// Removes the devices through which a guest reaches anything outside, and adds those that the
  /// test reads.
  void isolate(DomainBuilder builder) {
    Element devices = Xml.child(builder.definition().root(), "devices").orElseThrow();
    boolean hadAgent =
        Xml.descendants(devices, "channel", "target").stream()
            .anyMatch(target -> target.getAttribute("name").equals(AGENT));
    signals = hadAgent || test.pattern() != null;
    String network = test.batch() == null ? null : test.batch().network();
    if (network == null) {
      builder.removeDevices("interface");
    } else {
      for (Element card : builder.devices("interface")) {
        HostNetworks.connect(card, new VmNetwork(VmNetwork.Kind.NETWORK, network));
        List.of("vlan", "filterref", "port", "bandwidth", "mtu", "target")
            .forEach(name -> Xml.remove(card, name));
      }
    }
    builder.removeDevices("graphics", "audio", "sound", "redirdev", "channel", "serial", "console");
    // The VMs of this host may need them.
    List.of("vcpu/@cpuset", "cputune", "numatune", "memoryBacking/hugepages")
        .forEach(builder::remove);
    // Not a file: SELinux lets virtlogd write only to libvirt's own log directory.
    Xml.add(devices, "serial").setAttribute("type", "pty");
    // A host may not permit a channel that the VM never had, as with Debian's SELinux policy.
    if (hadAgent || test.pattern() == null) {
      addAgent(devices);
    }
  }

  private static void addAgent(Element devices) {
    Element channel = Xml.add(devices, "channel");
    channel.setAttribute("type", "unix");
    Element target = Xml.add(channel, "target");
    target.setAttribute("type", "virtio");
    target.setAttribute("name", AGENT);
  }

  BootTest.Result run(DomainBuilder builder) throws IOException, LibvirtException {
    LibvirtDomain domain;
    try {
      domain = daemon.answer(() -> connection.startTransient(builder.definition().xml()));
    } catch (LibvirtException e) {
      return new BootTest.Result(false, "libvirt cannot start it: " + oneLine(e), changes(builder));
    }
    try (LibvirtConsole console = daemon.answer(() -> connection.console(domain))) {
      test.started().close();
      resume(domain);
      String failure = await(domain, console);
      BootTest.Result result =
          new BootTest.Result(
              failure == null,
              failure == null ? success() : failure + lastLine(),
              changes(builder),
              timedOut && !signals);
      awaitBatch(console);
      return result;
    } finally {
      stop(domain);
    }
  }

  /// Nobody decides on the withheld items of a temporary VM.
  private static List<VmCloneChange> changes(DomainBuilder builder) {
    return builder.changes().stream()
        .map(each -> new VmCloneChange(each.kind(), each.item(), each.detail()))
        .toList();
  }

  /// A guest blocks if nobody reads its console.
  private void awaitBatch(LibvirtConsole console) throws IOException {
    BootTest.Batch batch = test.batch();
    if (batch == null) {
      return;
    }
    batch.decided();
    while (!batch.isComplete()) {
      test.waiting().run();
      if (read(console).length == 0) {
        Polling.pause(POLL);
      }
    }
  }

  private void resume(LibvirtDomain domain) throws IOException, LibvirtException {
    if (daemon.answer(connection::version) < QEMU_8_2) {
      Polling.pause(READER_CHECK);
    }
    daemon.answer(() -> {
      domain.resume();
      return true;
    });
  }

  private static String oneLine(LibvirtException e) {
    return String.valueOf(e.getMessage()).replaceAll("\\s+", " ");
  }

  /// Closing the connection would also end the domain, but without waiting for that.
  private static void stop(LibvirtDomain domain) throws LibvirtException {
    try (domain) {
      domain.destroy();
    } catch (LibvirtException e) {
      if (e.code() != LibvirtException.NO_DOMAIN) {
        throw e;
      }
    }
  }

  private String success() {
    return test.pattern() == null
        ? "the guest agent started"
        : "the serial console printed '" + test.pattern() + "'";
  }

  /// Returns why the guest did not boot, or null.
  private @Nullable String await(LibvirtDomain domain, LibvirtConsole console)
      throws IOException, LibvirtException {
    Pattern pattern = test.pattern();
    long start = System.nanoTime();
    while (true) {
      Optional<Definition> running = daemon.answer(() -> whileRunning(domain));
      for (byte[] bytes = read(console); bytes.length > 0; bytes = read(console)) {
        output.append(new String(bytes, UTF_8));
        output.delete(0, Math.max(0, output.length() - WINDOW));
        BoundedSearch.Result search =
            pattern == null
                ? BoundedSearch.Result.ABSENT
                : BoundedSearch.find(pattern, output.toString());
        if (search == BoundedSearch.Result.FOUND) {
          return null;
        }
        if (search == BoundedSearch.Result.TOO_COMPLEX) {
          return "the search for '" + pattern + "' takes too long; use a simpler pattern";
        }
        if (hasTimedOut(start)) {
          break;
        }
      }
      if (running.isEmpty()) {
        return "the guest stopped";
      }
      if (pattern == null && hasAgent(running.get())) {
        return null;
      }
      if (hasTimedOut(start)) {
        timedOut = true;
        return "%s within %d s%s"
            .formatted(
                pattern == null
                    ? "no guest agent started"
                    : "the serial console did not print '" + pattern + "'",
                test.timeout().toSeconds(),
                consoleFailure);
      }
      test.waiting().run();
      Polling.pause(POLL);
    }
  }

  /// The stream fails when QEMU exits, slightly before libvirt reports that. So the failure does
  /// not end the test, and is reported if the guest does not boot.
  private byte[] read(LibvirtConsole console) {
    try {
      return console.read(WINDOW / 2);
    } catch (LibvirtException e) {
      consoleFailure = " (the console failed: " + oneLine(e) + ")";
      return new byte[0];
    }
  }

  private boolean hasTimedOut(long start) {
    return System.nanoTime() - start > test.timeout().toNanos();
  }

  private static Optional<Definition> whileRunning(LibvirtDomain domain) throws LibvirtException {
    try {
      return domain.state() == LibvirtState.RUNNING
          ? Optional.of(Definition.parse(domain.xml(0)))
          : Optional.empty();
    } catch (LibvirtException e) {
      if (e.code() != LibvirtException.NO_DOMAIN) {
        throw e;
      }
      return Optional.empty();
    }
  }

  /// The state changes when a program in the guest opens the port.
  private static boolean hasAgent(Definition running) {
    return Xml.descendants(running.root(), "devices", "channel", "target").stream()
        .anyMatch(target -> target.getAttribute("state").equals("connected"));
  }

  private String lastLine() {
    return output
        .toString()
        .replaceAll("\u001b\\[[0-9;=?]*[A-Za-z]", "")
        .lines()
        .map(AllowList::printable)
        .filter(line -> !line.isEmpty())
        .reduce((_, later) -> later)
        .map(line -> BootTest.GUEST_TEXT + line)
        .orElse("; the console printed nothing");
  }
}
