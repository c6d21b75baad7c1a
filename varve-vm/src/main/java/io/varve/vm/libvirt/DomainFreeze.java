// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.vm.Freeze;
import io.varve.engine.vm.VmException;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;

/// Freezes and thaws the file systems of a domain's guest.
///
/// libvirt waits for the agent without end, and the agent waits for disks whose server may be gone.
/// So each order has a thread and a connection of its own, and goes on when its caller gives up.
final class DomainFreeze implements Freeze {
  private static final Duration LONGEST_LISTING = Duration.ofSeconds(10);
  private static final Duration LONGEST_STEP = Duration.ofSeconds(5);

  private interface Order {
    int to(LibvirtDomain domain) throws LibvirtException;
  }

  private final String uri;
  private final String name;
  private CompletableFuture<Integer> last = CompletableFuture.completedFuture(0);
  private boolean frozen;
  private boolean lapsed;

  DomainFreeze(String uri, String name) {
    this.uri = uri;
    this.name = name;
  }

  /// An agent refuses to count file systems that another program has frozen.
  void requireThawed() throws VmException {
    ask(LibvirtDomain::fileSystems, "list its file systems", LONGEST_LISTING);
  }

  boolean isWindows() throws VmException {
    Order query = domain -> domain.operatingSystem().equals(WINDOWS) ? 1 : 0;
    return ask(query, "report its operating system", LONGEST_LISTING) == 1;
  }

  @Override
  public int begin() throws VmException {
    return begin(VmSnapshotSpec.DEFAULT_FREEZE_TIMEOUT);
  }

  @Override
  public int begin(Duration timeout) throws VmException {
    int count = ask(LibvirtDomain::freeze, "flush and freeze its file systems", timeout);
    frozen = count > 0;
    return count;
  }

  @Override
  public Duration left() {
    return LONGEST_STEP;
  }

  @Override
  public boolean end() {
    return end(LONGEST_STEP);
  }

  boolean end(Duration longest) {
    boolean wasFrozen = frozen;
    frozen = false;
    try {
      int thawed = ask(LibvirtDomain::thaw, "thaw its file systems", longest);
      lapsed |= wasFrozen && thawed == 0;
      return true;
    } catch (VmException e) {
      if (!(e.getCause() instanceof LibvirtException refusal)) {
        return false;
      }
      if (wasFrozen && refusal.code() != LibvirtException.AGENT_UNRESPONSIVE) {
        lapsed = true;
        // Windows reports the lapse once, and confirms the next thaw.
        return end(longest);
      }
      // A domain without a channel for an agent has frozen nothing.
      return refusal.code() == LibvirtException.ARGUMENT_UNSUPPORTED;
    }
  }

  @Override
  public boolean hasLapsed() {
    return lapsed;
  }

  /// Each order follows the last one: a thaw must not overtake a late freeze.
  private int ask(Order order, String what, Duration longest) throws VmException {
    last =
        last.handleAsync(
            (_, _) -> send(order), Thread.ofPlatform().daemon().name("libvirt")::start);
    try {
      return last.copy().orTimeout(longest.toMillis(), TimeUnit.MILLISECONDS).join();
    } catch (CompletionException e) {
      String failed = "the guest of '%s' did not %s".formatted(name, what);
      if (e.getCause() instanceof LibvirtException refusal) {
        throw new VmException(failed + ": " + refusal.getMessage(), Refusal.cure(refusal), refusal);
      }
      throw new VmException(
          failed + " in time", "Try again with a longer --freeze-timeout, or omit --quiesce.", e);
    }
  }

  private int send(Order order) {
    try (LibvirtConnection connection = LibvirtConnection.open(uri);
        LibvirtDomain domain = connection.domain(name)) {
      return order.to(domain);
    } catch (LibvirtException e) {
      throw new CompletionException(e);
    }
  }
}
