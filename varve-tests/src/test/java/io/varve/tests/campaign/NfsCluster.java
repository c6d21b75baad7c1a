// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.extension.TestExecutionExceptionHandler;
import org.junit.jupiter.api.io.TempDir;

/// A cluster on Linux's NFS client and server. Each test continues from the state that the previous
/// one has left.
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
abstract class NfsCluster {
  static final String DISKS = "/pools/main/disks";

  Hosts hosts;
  Guest guest;
  GuideRun guide;
  Workload served;

  @BeforeAll
  void start(@TempDir Path folder) throws IOException {
    hosts = new Hosts(folder, Duration.ofHours(2));
    guest = new Guest(hosts);
    guide = new GuideRun(hosts, guest);
    served = new Workload(hosts, "a");
    guide.createCluster();
  }

  @RegisterExtension
  final TestExecutionExceptionHandler evidence =
      (test, failure) -> {
        System.out.printf(
            "%s failed, evidence in %s: %s%n",
            test.getDisplayName(), hosts.saveEvidence(), failure);
        throw failure;
      };

  @AfterAll
  void stop() throws IOException {
    if (hosts != null) {
      hosts.timings.print();
      hosts.close();
    }
  }

  String createDisk(String name) throws IOException {
    hosts.post(1, DISKS, "{'name':'%s','size':'%s'}".formatted(name, Blocks.DISK_SIZE));
    return file(name);
  }

  String file(String disk) throws IOException {
    return hosts.read(1, DISKS + "/" + disk).path("file").asString();
  }
}
