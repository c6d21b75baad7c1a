// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.vm.ClockSetting;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.Optional;

/// The clock of a guest that has just been resumed, whose agent may be slow to answer.
record GuestClock(Domain domain) implements ClockSetting.Agent {
  /// libvirt waits for the agent's answer without a limit, so the caller applies this one too.
  static final Duration LONGEST = Duration.ofSeconds(15);

  static final String CHANNEL = "org.qemu.guest_agent.0";
  private static final Duration POLL = Duration.ofMillis(200);

  /// libvirt learns from an event that the agent has its port open.
  private static final Duration CONNECTING = Duration.ofSeconds(2);

  void setTo(InstantSource host) throws VmException, LibvirtException {
    awaitAgent(LONGEST);
    ClockSetting.run(this, host);
  }

  /// @param longest applies if the agent has its port open
  void awaitAgent(Duration longest) throws VmException, LibvirtException {
    long start = System.nanoTime();
    while (true) {
      String state =
          channelState().orElseThrow(() -> new VmException("the VM has no guest agent", ""));
      try {
        domain.calls().time();
        return;
      } catch (LibvirtException e) {
        Duration patience = state.equals("connected") ? longest : CONNECTING;
        if (e.code() != LibvirtException.AGENT_UNRESPONSIVE
            || System.nanoTime() - start > patience.toNanos()) {
          throw failure(e);
        }
      }
      try {
        Polling.pause(POLL);
      } catch (InterruptedIOException e) {
        throw failure(e);
      }
    }
  }

  private Optional<String> channelState() throws LibvirtException {
    return Xml.descendants(domain.now().root(), "devices", "channel", "target").stream()
        .filter(target -> target.getAttribute("name").equals(CHANNEL))
        .map(target -> target.getAttribute("state"))
        .findFirst();
  }

  @Override
  public Instant read() throws VmException {
    try {
      return domain.calls().time();
    } catch (LibvirtException e) {
      throw failure(e);
    }
  }

  @Override
  public void set(Instant time) throws VmException {
    try {
      domain.calls().setTime(time);
    } catch (LibvirtException e) {
      throw failure(e);
    }
  }

  private static VmException failure(Exception cause) {
    return new VmException(String.valueOf(cause.getMessage()), "", cause);
  }
}
