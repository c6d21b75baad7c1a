-- SPDX-License-Identifier: Apache-2.0
-- Locks older releases out of the home. They would ignore the attachments, VMs and schedules of
-- external pools, which are now rows in a log.
INSERT INTO varve_schema (version) VALUES (8);
