// SPDX-License-Identifier: Apache-2.0
/// Registered VMs, and operations on all their disks at once.
package io.varve.api.vm;
