"""Follow the README to PostgreSQL from the checkout. The test in tests/executable adds the installation and build."""

import pytest

from support.docs.readme_scenario import ReadmeScenario
from support.processes.environment import clean_environment


@pytest.mark.release
def test_readme_leads_from_sqlite_to_postgres(tmp_path, postgres):
    with ReadmeScenario(tmp_path, clean_environment(), postgres) as scenario:
        scenario.use_sqlite()
        scenario.move_to_postgres()
        scenario.check_everything_works()
