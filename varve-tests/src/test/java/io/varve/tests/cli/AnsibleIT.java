// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Runs the example playbook with Ansible's libvirt module.
@Tag("libvirt")
class AnsibleIT {
  @Test
  void aSecondRunChangesNothing() throws IOException {
    try (LibvirtDaemon daemon = LibvirtDaemon.start();
        LibvirtBed bed = new LibvirtBed(daemon)) {
      Path image = bed.folder.resolve("shop.qcow2");
      OtherToolsBed.img("create -q -f qcow2 " + image + " 8M");
      LibvirtDaemon.give(image);
      Path varve =
          Files.writeString(
              bed.folder.resolve("varve"),
              "#!/bin/sh\nexec '%s' \"$@\"\n".formatted(String.join("' '", KillCliIT.program())));
      Files.setPosixFilePermissions(varve, PosixFilePermissions.fromString("rwx------"));
      String play =
          ("LC_ALL=C.UTF-8 ANSIBLE_HOME=%s/ansible ANSIBLE_REMOTE_TMP=%1$s/ansible"
                  + " VARVE_HOME=%1$s/home ansible-playbook -i localhost, -c local %s -e"
                  + " 'ansible_python_interpreter=/usr/bin/python3 vm=shop pool=p domain_type=qemu"
                  + " memory_mib=32 image=%s varve=%s uri=%s' 2>&1 </dev/null | cat")
              .formatted(
                  bed.folder,
                  Checkout.root().resolve("examples/ansible/protect.yml"),
                  image,
                  varve,
                  daemon.uri());

      assertThat(FindingBed.shell(play)).contains("changed=3", "failed=0");
      bed.cli.ok("vm", "snapshot", "shop@between");
      assertThat(FindingBed.shell(play)).contains("changed=0", "failed=0");

      assertThat(bed.stored("shop")).contains(bed.file("p/shop").toString());
      bed.cli.ok("status");
    }
  }
}
