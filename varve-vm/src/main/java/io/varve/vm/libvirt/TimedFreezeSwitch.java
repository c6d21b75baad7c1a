// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.vm.Freeze;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmException;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.image.words.ShellWord;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/// A quiesced [Switch] with a freeze timeout. libvirt's snapshot call has none, and its agent
/// timeout is a setting of the domain that cannot be read back. So Varve freezes the guest itself.
record TimedFreezeSwitch(Domain domain, DomainFreeze freeze, Duration timeout) {
  SwitchOutcome run(List<NewLayer> layers) throws VmException, LibvirtException {
    Switch.requireRunning(domain, domain.state());
    freeze.requireThawed();
    int frozen;
    try {
      frozen = freeze.begin(timeout);
    } catch (VmException e) {
      throw thaw() ? e : new VmException(String.valueOf(e.getMessage()), thawByHand(), e);
    }
    SwitchOutcome switched;
    boolean thawed;
    try {
      switched = new Switch(domain, layers, SwitchOrder.PLAIN).run();
    } finally {
      thawed = thaw();
    }
    List<String> warnings = new ArrayList<>();
    if (freeze.hasLapsed()) {
      warnings.add(Freeze.LAPSED);
    }
    if (!thawed) {
      warnings.add("The guest did not confirm its thaw. " + thawByHand());
    }
    return new SwitchOutcome(
            warnings.isEmpty() ? frozen : 0, false, switched.pause(), switched.troubles())
        .and(warnings);
  }

  /// Waits long, because the request can only be sent once a late freeze has finished.
  private boolean thaw() {
    return freeze.end(VmSnapshotSpec.DEFAULT_FREEZE_TIMEOUT);
  }

  private String thawByHand() {
    return "If its file systems are still frozen, run: virsh domfsthaw "
        + ShellWord.of(domain.name());
  }
}
