// SPDX-License-Identifier: Apache-2.0
package io.varve.ops;

import io.varve.engine.replica.Destination;

/// What messages call the copy at a destination: a pool has replicas, and a repository backups.
public enum CopyKind {
  REPLICA("replica", "replication", "replicate", "replicating", "replicated"),
  BACKUP("backup", "backup", "back up", "backing up", "backed up");

  private final String noun;
  private final String process;
  private final String verb;
  private final String gerund;
  private final String participle;

  CopyKind(String noun, String process, String verb, String gerund, String participle) {
    this.noun = noun;
    this.process = process;
    this.verb = verb;
    this.gerund = gerund;
    this.participle = participle;
  }

  public static CopyKind at(String destination) {
    return Destination.repositoryIn(destination).isPresent() ? BACKUP : REPLICA;
  }

  public String noun() {
    return noun;
  }

  public String process() {
    return process;
  }

  public String verb() {
    return verb;
  }

  public String gerund() {
    return gerund;
  }

  public String participle() {
    return participle;
  }
}
