// SPDX-License-Identifier: Apache-2.0
package io.varve.api.cluster;

import io.varve.api.Doc;

public record RemoveMember(
    String name, @Doc("Also if the member is alive or owns disks.") boolean force) {}
