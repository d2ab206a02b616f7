// Shows a table as cards where columns would not work. CSS alone cannot tell whether a table fits.
{
  const phone = matchMedia('(max-width: 769px)');
  const tables = [...document.querySelectorAll('.tsd-typography table')];
  // Beside a long error code, little room is left for its explanation.
  const listsErrors = (table) => table.querySelector('tr[id^=ERR_]') !== null;
  const layOut = () => {
    // TypeDoc hides the page while it loads, and a hidden table has no width.
    const { display } = document.body.style;
    document.body.style.display = '';
    for (const table of tables) table.classList.remove('cards');
    const unfit = tables.filter(
      (table) => phone.matches || listsErrors(table) || table.scrollWidth > table.clientWidth,
    );
    for (const table of unfit) table.classList.add('cards');
    document.body.style.display = display;
  };
  layOut();
  addEventListener('resize', layOut);
}
