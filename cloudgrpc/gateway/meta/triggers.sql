-- The current triggers, for reference only. Migrations create them, and tests/database/test_schema.py checks that this
-- file matches. The change log triggers aren't listed, because database/change_triggers.py generates them from the
-- models. The syntax is SQLite's. The trigger bodies are the same on PostgreSQL, unless a comment describes a
-- difference. The `note_*_update` and `count_rename` triggers only fire if a value has actually changed.

-- Change tokens and sizes; see files/change_tokens.py. Each change is queued with the number of bytes it adds to a folder.

CREATE TRIGGER note_entry_insert AFTER INSERT ON entry BEGIN
    INSERT INTO entry_change (entry_id, added_bytes) VALUES
        (NEW.parent_id, COALESCE((SELECT size_bytes FROM version WHERE version_id = NEW.version_id), NEW.total_bytes));
END;
CREATE TRIGGER note_entry_update AFTER UPDATE OF parent_id, name, version_id, modified_at, modified_ns, mode ON entry BEGIN
    INSERT INTO entry_change (entry_id, added_bytes) VALUES (NEW.entry_id, 0),
        (OLD.parent_id, -COALESCE((SELECT size_bytes FROM version WHERE version_id = OLD.version_id), OLD.total_bytes)),
        (NEW.parent_id, COALESCE((SELECT size_bytes FROM version WHERE version_id = NEW.version_id), NEW.total_bytes));
END;
CREATE TRIGGER note_version_insert AFTER INSERT ON version BEGIN
    INSERT INTO entry_change (entry_id, added_bytes)
    SELECT parent_id, NEW.size_bytes FROM entry WHERE entry_id = NEW.entry_id AND version_id = NEW.version_id;
END;
CREATE TRIGGER note_version_update AFTER UPDATE OF number, mime_type, modified_ns, mode, claimed_by ON version BEGIN
    INSERT INTO entry_change (entry_id, added_bytes)
    SELECT entry_id, 0 FROM entry WHERE entry_id = NEW.entry_id AND version_id = NEW.version_id;
END;
CREATE TRIGGER note_share_insert AFTER INSERT ON share
    BEGIN INSERT INTO entry_change (entry_id, added_bytes) VALUES (NEW.entry_id, 0); END;
CREATE TRIGGER note_share_update AFTER UPDATE OF email, permission, until_at, is_suspended ON share
    BEGIN INSERT INTO entry_change (entry_id, added_bytes) VALUES (NEW.entry_id, 0); END;
CREATE TRIGGER note_share_delete AFTER DELETE ON share
    BEGIN INSERT INTO entry_change (entry_id, added_bytes) VALUES (OLD.entry_id, 0); END;
CREATE TRIGGER note_link_insert AFTER INSERT ON link
    BEGIN INSERT INTO entry_change (entry_id, added_bytes) VALUES (NEW.entry_id, 0); END;
CREATE TRIGGER note_link_update AFTER UPDATE OF until_at ON link
    BEGIN INSERT INTO entry_change (entry_id, added_bytes) VALUES (NEW.entry_id, 0); END;
CREATE TRIGGER note_link_delete AFTER DELETE ON link
    BEGIN INSERT INTO entry_change (entry_id, added_bytes) VALUES (OLD.entry_id, 0); END;
CREATE TRIGGER note_dav_properties_insert AFTER INSERT ON dav_properties
    BEGIN INSERT INTO entry_change (entry_id, added_bytes) VALUES (NEW.entry_id, 0); END;
CREATE TRIGGER note_dav_properties_update AFTER UPDATE OF entry_id, content ON dav_properties
    BEGIN INSERT INTO entry_change (entry_id, added_bytes) VALUES (OLD.entry_id, 0), (NEW.entry_id, 0); END;
CREATE TRIGGER note_dav_properties_delete AFTER DELETE ON dav_properties
    BEGIN INSERT INTO entry_change (entry_id, added_bytes) VALUES (OLD.entry_id, 0); END;
CREATE TRIGGER count_rename AFTER UPDATE OF name_key ON entry
    BEGIN UPDATE entry SET rename_count = rename_count + 1 WHERE entry_id = NEW.parent_id; END;

-- On commit, db.py inserts a row with an empty ID, which applies the queued changes to all ancestor folders. On
-- PostgreSQL, the trigger is instead deferred until the commit, locks the drives, and applies its own transaction's
-- changes.
CREATE TRIGGER apply_entry_changes AFTER INSERT ON entry_change BEGIN
    UPDATE entry SET stamp = stamp + 1, total_bytes = total_bytes + above.added_bytes FROM (
        WITH RECURSIVE chain (entry_id, added_bytes, step) AS (
            SELECT entry_id, SUM(added_bytes), 0 FROM entry_change WHERE TRUE GROUP BY entry_id
            UNION ALL SELECT (SELECT parent_id FROM entry WHERE entry_id = chain.entry_id), added_bytes, step + 1
            FROM chain WHERE entry_id IS NOT NULL AND step < 1000)
        SELECT entry_id, SUM(added_bytes) AS added_bytes FROM chain GROUP BY entry_id) above
    WHERE entry.entry_id = above.entry_id;
    DELETE FROM entry_change WHERE TRUE;
END;

-- Fires for an entry without a number. On PostgreSQL, the numbers come from a sequence instead.
CREATE TRIGGER number_entry AFTER INSERT ON entry BEGIN
    UPDATE cluster SET last_entry_number = last_entry_number + 1;
    UPDATE entry SET entry_number = (SELECT last_entry_number FROM cluster) WHERE rowid = NEW.rowid;
END;

-- The modification time used to order photos.

CREATE TRIGGER redate_version AFTER UPDATE OF modified_ns ON version BEGIN
    UPDATE media SET changed_at = (
        SELECT COALESCE(version.modified_ns / 1000, entry.modified_at) FROM version JOIN entry USING (entry_id)
        WHERE version.version_id = media.version_id) WHERE version_id = NEW.version_id;
END;
CREATE TRIGGER redate_entry AFTER UPDATE OF version_id, modified_at ON entry BEGIN
    UPDATE media SET changed_at = (
        SELECT COALESCE(version.modified_ns / 1000, entry.modified_at) FROM version JOIN entry USING (entry_id)
        WHERE version.version_id = media.version_id) WHERE version_id = NEW.version_id;
END;

-- Drive totals; see files/totals.py. ADD (rows) and SUBTRACT (rows) are shorthand for an upsert of the rows' count and
-- bytes into drive_total, grouped by account, kind and name.
--
-- On PostgreSQL, inserted rows are added once per statement, and the month is computed with to_char.

CREATE TRIGGER total_entry_insert AFTER INSERT ON entry BEGIN
    ADD (SELECT NEW.account_id, 'entry' AS kind, NEW.kind AS name, 0 AS size_bytes WHERE NEW.purged_at IS NULL);
END;
CREATE TRIGGER total_version_insert AFTER INSERT ON version BEGIN
    ADD (SELECT (SELECT account_id FROM entry WHERE entry_id = NEW.entry_id AND purged_at IS NULL) AS account_id,
        'type' AS kind, NEW.mime_type AS name, NEW.size_bytes WHERE NOT NEW.is_extra);
END;
CREATE TRIGGER total_version_update AFTER UPDATE OF mime_type, is_extra ON version BEGIN
    SUBTRACT (SELECT (SELECT account_id FROM entry WHERE entry_id = NEW.entry_id AND purged_at IS NULL) AS account_id,
        'type' AS kind, OLD.mime_type AS name, OLD.size_bytes WHERE NOT OLD.is_extra);
    ADD (SELECT (SELECT account_id FROM entry WHERE entry_id = NEW.entry_id AND purged_at IS NULL) AS account_id,
        'type' AS kind, NEW.mime_type AS name, NEW.size_bytes WHERE NOT NEW.is_extra);
END;
CREATE TRIGGER total_media_insert AFTER INSERT ON media BEGIN
    ADD (SELECT NEW.account_id, 'month' AS kind,
        strftime('%Y-%m', '0001-01-01', ((NEW.taken_at + 62135596800000000) / 86400000000) || ' days') AS name,
        0 AS size_bytes WHERE NEW.kind <> 'pdf');
END;
CREATE TRIGGER total_media_update AFTER UPDATE OF taken_at ON media BEGIN
    SUBTRACT (SELECT OLD.account_id, 'month' AS kind,
        strftime('%Y-%m', '0001-01-01', ((OLD.taken_at + 62135596800000000) / 86400000000) || ' days') AS name,
        0 AS size_bytes WHERE OLD.kind <> 'pdf');
    ADD (SELECT NEW.account_id, 'month' AS kind,
        strftime('%Y-%m', '0001-01-01', ((NEW.taken_at + 62135596800000000) / 86400000000) || ' days') AS name,
        0 AS size_bytes WHERE NEW.kind <> 'pdf');
END;
