// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import io.varve.ffi.libvirt.LibvirtException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.time.InstantSource;
import java.util.Optional;

/// Sets the clock of a guest that has just been resumed, whose agent may be slow to answer.
record GuestClock(Domain domain, InstantSource time) {
  /// libvirt waits for the agent's answer without a limit, so the caller applies this one.
  static final Duration LONGEST = Duration.ofSeconds(15);

  private static final String CHANNEL = "org.qemu.guest_agent.0";
  private static final Duration POLL = Duration.ofMillis(200);

  /// libvirt learns from an event that the agent has its port open.
  private static final Duration CONNECTING = Duration.ofSeconds(2);

  /// The time is read before the request, so a slower one has set an outdated time.
  private static final Duration ACCURATE = Duration.ofSeconds(1);

  void set() throws VmException, LibvirtException {
    long start = System.nanoTime();
    boolean repeated = false;
    while (true) {
      long asked = System.nanoTime();
      String state =
          channelState().orElseThrow(() -> new VmException("the VM has no guest agent", ""));
      try {
        domain.calls().setTime(time.instant());
        if (repeated || since(asked).compareTo(ACCURATE) < 0) {
          return;
        }
        repeated = true;
      } catch (LibvirtException e) {
        Duration patience = state.equals("connected") ? LONGEST : CONNECTING;
        if (e.code() != LibvirtException.AGENT_UNRESPONSIVE
            || since(start).compareTo(patience) > 0) {
          throw new VmException(String.valueOf(e.getMessage()), "", e);
        }
        pause();
      }
    }
  }

  private Optional<String> channelState() throws LibvirtException {
    return Xml.descendants(domain.now().root(), "devices", "channel", "target").stream()
        .filter(target -> target.getAttribute("name").equals(CHANNEL))
        .map(target -> target.getAttribute("state"))
        .findFirst();
  }

  private static Duration since(long nanos) {
    return Duration.ofNanos(System.nanoTime() - nanos);
  }

  private static void pause() throws VmException {
    try {
      Polling.pause(POLL);
    } catch (InterruptedIOException e) {
      throw new VmException(String.valueOf(e.getMessage()), "", e);
    }
  }
}
